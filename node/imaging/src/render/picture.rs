//! Renders a frame as an image that any browser can display.

use schema_dicom::DicomFile;

use super::colours::colours;
use super::form::PixelLayout;
use super::frames::StoredFrames;
use super::gray::{GrayTransform, Window};
use super::limits::{JPEG_QUALITY, PICTURE_SIDE_MAX};
use super::samples::decode;
use super::scale::Pixels;
use super::{RenderError, RenderResult, jpeg, png};

/// Rendering options.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct RenderRequest {
    /// The frame index, counted from 0.
    pub frame: usize,
    /// A window that overrides that of the instance.
    pub window: Option<Window>,
    /// Maximum width and height in pixels, or `None` for the original size.
    pub within: Option<(u32, u32)>,
    /// The JPEG quality in percent, or `None` for PNG.
    pub quality: Option<u8>,
}

impl Default for RenderRequest {
    fn default() -> Self {
        Self { frame: 0, window: None, within: None, quality: Some(JPEG_QUALITY) }
    }
}

/// A rendered image.
#[derive(Clone, PartialEq, Eq)]
pub struct RenderedImage {
    /// The encoded image file.
    pub bytes: Vec<u8>,
    /// The media type of the file.
    pub media_type: &'static str,
}

impl std::fmt::Debug for RenderedImage {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(formatter, "RenderedImage {{ {}, {} bytes }}", self.media_type, self.bytes.len())
    }
}

/// Renders a frame of an instance.
///
/// # Errors
/// Returns [`RenderError`] if the frame cannot be rendered, or if the rendered image might be
/// incorrect.
pub fn render_image(file: &DicomFile<'_>, request: &RenderRequest) -> RenderResult<RenderedImage> {
    let elements = file.elements();
    let form = PixelLayout::of(elements.clone())?;
    if request.frame >= form.frames {
        return Err(RenderError::NoFrame);
    }
    let frames = StoredFrames::find(elements.clone(), &file.syntax, form.frames)?;
    let samples = decode(&frames, &form, &file.syntax, request.frame)?;
    let shades = if form.is_gray() {
        GrayTransform::of(&elements, &form, request.frame).gray(&samples, request.window)?
    } else {
        colours(&elements, &form, &samples)?
    };
    let side = |pixels: u32| usize::try_from(pixels).unwrap_or(usize::MAX);
    let (width, height) = (side(form.columns), side(form.rows));
    let colours = if form.is_gray() { 1 } else { 3 };
    let mut pixels = Pixels { width, height, colours, shades };
    let (width, height) = size(&form, request.within);
    if (side(width), side(height)) != (pixels.width, pixels.height) {
        pixels = pixels.scaled(side(width), side(height));
    }
    Ok(match request.quality {
        None => RenderedImage { bytes: png::encode(&pixels)?, media_type: "image/png" },
        Some(quality) => {
            RenderedImage { bytes: jpeg::encode(&pixels, quality)?, media_type: "image/jpeg" }
        }
    })
}

/// Returns the output width and height, corrected for the pixel aspect ratio so that anatomical
/// proportions are preserved.
fn size(form: &PixelLayout, within: Option<(u32, u32)>) -> (u32, u32) {
    let (across, down) = (f64::from(form.columns), f64::from(form.rows));
    let (across, down) = match form.aspect {
        aspect if aspect >= 1.0 => (across, down * aspect),
        aspect => (across / aspect, down),
    };
    let side_max = f64::from(PICTURE_SIDE_MAX);
    let (most_across, most_down) = match within {
        Some((across, down)) => (f64::from(across).min(side_max), f64::from(down).min(side_max)),
        None => (across.min(side_max), down.min(side_max)),
    };
    let factor = (most_across / across).min(most_down / down);
    #[expect(clippy::cast_possible_truncation, reason = "the value is within the limit")]
    #[expect(clippy::cast_sign_loss, reason = "the value is at least 1")]
    let side = |pixels: f64| (pixels * factor).round().clamp(1.0, side_max) as u32;
    (side(across), side(down))
}
