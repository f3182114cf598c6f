//! The pixel layout of an instance: the Image Pixel module (PS3.3 C.7.6.3).

use dicom_core::Tag;
use dicom_dictionary_std::tags;
use schema_dicom::{Attributes, Elements};

use super::limits::{FRAME_SAMPLES_MAX, FRAMES_MAX};
use super::{RenderError, RenderResult};

/// The photometric interpretation of the samples of a pixel.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Photometric {
    /// Gray; the lowest value is white.
    Monochrome1,
    /// Gray; the lowest value is black.
    Monochrome2,
    /// Indexes into a colour palette.
    Palette,
    /// Red, green, blue.
    Rgb,
    /// Luminance and two chrominance components.
    YbrFull,
    /// Luminance and chrominance, with one chrominance pair for every two pixels.
    YbrFull422,
    /// The reversible colour transform of JPEG 2000, which the decoder inverts.
    YbrRct,
    /// The irreversible colour transform of JPEG 2000.
    YbrIct,
}

/// The pixel layout of an instance.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct PixelLayout {
    /// Height in pixels.
    pub rows: u32,
    /// Width in pixels.
    pub columns: u32,
    /// Samples per pixel.
    pub samples: usize,
    /// Whether each colour component is stored as a separate plane.
    pub is_planar: bool,
    /// Bits allocated for each sample.
    pub bits_allocated: u32,
    /// Significant bits in each sample.
    pub bits_stored: u32,
    /// Position of the most significant stored bit.
    pub high_bit: u32,
    /// Whether samples are signed.
    pub is_signed: bool,
    /// The photometric interpretation.
    pub photometric: Photometric,
    /// Number of frames.
    pub frames: usize,
    /// Ratio of a pixel's height to its width.
    pub aspect: f64,
}

const WANTED: [Tag; 14] = [
    tags::ROWS,
    tags::COLUMNS,
    tags::SAMPLES_PER_PIXEL,
    tags::PLANAR_CONFIGURATION,
    tags::BITS_ALLOCATED,
    tags::BITS_STORED,
    tags::HIGH_BIT,
    tags::PIXEL_REPRESENTATION,
    tags::PHOTOMETRIC_INTERPRETATION,
    tags::NUMBER_OF_FRAMES,
    tags::PIXEL_ASPECT_RATIO,
    tags::PIXEL_SPACING,
    tags::IMAGER_PIXEL_SPACING,
    tags::NOMINAL_SCANNED_PIXEL_SPACING,
];

impl PixelLayout {
    /// Reads the pixel layout from a data set.
    ///
    /// # Errors
    /// Returns [`RenderError::NoPixels`] if there is no pixel data, or another error if the layout
    /// is invalid or unsupported.
    pub fn of(elements: Elements<'_>) -> RenderResult<Self> {
        let attributes = Attributes::read(elements, |tag| WANTED.contains(&tag));
        let number = |tag| attributes.first(tag).trim().parse::<u32>().ok();
        let needed = |tag| number(tag).ok_or(RenderError::NoPixels);
        let (rows, columns) = (needed(tags::ROWS)?, needed(tags::COLUMNS)?);
        let bits_allocated = needed(tags::BITS_ALLOCATED)?;
        let bits_stored = number(tags::BITS_STORED).unwrap_or(bits_allocated);
        let high_bit = number(tags::HIGH_BIT).unwrap_or(bits_stored.saturating_sub(1));
        let samples = number(tags::SAMPLES_PER_PIXEL).unwrap_or(1);
        let photometric = photometric(attributes.first(tags::PHOTOMETRIC_INTERPRETATION), samples)?;
        let samples = usize::try_from(samples).unwrap_or(usize::MAX);
        let frames = match attributes.first(tags::NUMBER_OF_FRAMES).trim() {
            "" => 1,
            stated => {
                stated.parse().map_err(|_| RenderError::Damaged("invalid number of frames"))?
            }
        };
        let form = Self {
            rows,
            columns,
            samples,
            is_planar: number(tags::PLANAR_CONFIGURATION) == Some(1),
            bits_allocated,
            bits_stored,
            high_bit,
            is_signed: number(tags::PIXEL_REPRESENTATION) == Some(1),
            photometric,
            frames,
            aspect: aspect(&attributes),
        };
        form.check().map(|()| form)
    }

    fn check(&self) -> RenderResult<()> {
        if self.rows == 0 || self.columns == 0 || self.frames == 0 {
            return Err(RenderError::NoPixels);
        }
        if ![1, 8, 16, 32].contains(&self.bits_allocated) {
            return Err(RenderError::Unsupported("this Bits Allocated value"));
        }
        let is_within = (1..=self.bits_allocated).contains(&self.bits_stored)
            && self.high_bit < self.bits_allocated
            && self.high_bit + 1 >= self.bits_stored;
        if !is_within {
            return Err(RenderError::Damaged(
                "Bits Stored and High Bit are inconsistent with Bits Allocated",
            ));
        }
        if self.frames > FRAMES_MAX || self.frame_samples().is_none() {
            return Err(RenderError::Unsupported("too many frames or pixels"));
        }
        Ok(())
    }

    /// Returns the number of samples in one frame, or `None` if it exceeds the decoding limit.
    pub(super) fn frame_samples(&self) -> Option<usize> {
        let pixels = usize::try_from(self.rows).ok()?.checked_mul(self.width())?;
        pixels.checked_mul(self.samples).filter(|samples| *samples <= FRAME_SAMPLES_MAX)
    }

    /// Returns the width in pixels.
    pub(super) fn width(&self) -> usize {
        usize::try_from(self.columns).unwrap_or(usize::MAX)
    }

    /// Returns whether the image is monochrome.
    #[must_use]
    pub const fn is_gray(&self) -> bool {
        matches!(self.photometric, Photometric::Monochrome1 | Photometric::Monochrome2)
    }
}

fn photometric(stated: &str, samples: u32) -> RenderResult<Photometric> {
    let known = match stated.trim() {
        "MONOCHROME1" => Photometric::Monochrome1,
        "MONOCHROME2" => Photometric::Monochrome2,
        "PALETTE COLOR" => Photometric::Palette,
        "RGB" => Photometric::Rgb,
        "YBR_FULL" => Photometric::YbrFull,
        "YBR_FULL_422" => Photometric::YbrFull422,
        "YBR_RCT" => Photometric::YbrRct,
        "YBR_ICT" => Photometric::YbrIct,
        _ => return Err(RenderError::Unsupported("this photometric interpretation")),
    };
    let needed = match known {
        Photometric::Monochrome1 | Photometric::Monochrome2 | Photometric::Palette => 1,
        Photometric::Rgb
        | Photometric::YbrFull
        | Photometric::YbrFull422
        | Photometric::YbrRct
        | Photometric::YbrIct => 3,
    };
    if samples == needed {
        Ok(known)
    } else {
        Err(RenderError::Damaged("Samples per Pixel does not match the photometric interpretation"))
    }
}

/// Returns the ratio of a pixel's height to its width, from the pixel aspect ratio or the pixel
/// spacing.
fn aspect(attributes: &Attributes) -> f64 {
    let sources = [
        tags::PIXEL_ASPECT_RATIO,
        tags::PIXEL_SPACING,
        tags::IMAGER_PIXEL_SPACING,
        tags::NOMINAL_SCANNED_PIXEL_SPACING,
    ];
    let ratio = |tag| {
        let (down, across) = attributes.text(tag).split_once('\\')?;
        let (down, across) = (down.trim().parse::<f64>().ok()?, across.trim().parse::<f64>().ok()?);
        Some(down / across).filter(|ratio| ratio.is_finite() && (0.01..100.0).contains(ratio))
    };
    sources.into_iter().find_map(ratio).unwrap_or(1.0)
}
