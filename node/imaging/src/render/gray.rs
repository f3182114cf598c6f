//! Converts stored values to gray levels by applying the modality transform and then the window
//! (PS3.3 C.11.1 and C.11.2). In a multi-frame instance, each frame may have its own transform and
//! window.

use dicom_core::Tag;
use dicom_dictionary_std::tags;
use schema_dicom::{Attributes, Elements, little_endian};

use super::form::{Photometric, PixelLayout};
use super::samples::Samples;
use super::{RenderError, RenderResult};

/// A VOI window: the range of values that is mapped from black to white.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Window {
    /// The centre of the window.
    pub center: f64,
    /// The distance between the black value and the white value.
    pub width: f64,
    /// The function that maps values to gray levels.
    pub shape: WindowShape,
}

/// The VOI LUT function of a window (PS3.3 C.11.2.1.3).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum WindowShape {
    /// Linear, for integer values.
    #[default]
    Linear,
    /// Linear, for continuous values.
    LinearExact,
    /// An S-shaped curve that flattens at both ends.
    Sigmoid,
}

impl WindowShape {
    /// Parses a VOI LUT Function value, spelled with underscores or hyphens.
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        match name.trim().to_ascii_uppercase().replace('-', "_").as_str() {
            "" | "LINEAR" => Some(Self::Linear),
            "LINEAR_EXACT" => Some(Self::LinearExact),
            "SIGMOID" => Some(Self::Sigmoid),
            _ => None,
        }
    }
}

impl Window {
    /// Returns the brightness of a value, from 0 to 1.
    fn brightness(&self, number: f64) -> f64 {
        let Self { center, width, shape } = *self;
        match shape {
            WindowShape::Linear if width <= 1.0 => f64::from(number > center - 0.5),
            WindowShape::Linear => {
                ((number - (center - 0.5)) / (width - 1.0) + 0.5).clamp(0.0, 1.0)
            }
            WindowShape::LinearExact => ((number - center) / width + 0.5).clamp(0.0, 1.0),
            WindowShape::Sigmoid => 1.0 / (1.0 + (-4.0 * (number - center) / width).exp()),
        }
    }
}

/// A lookup table (LUT).
pub(super) struct Table {
    first: i64,
    values: Vec<u16>,
    bits: u32,
}

impl Table {
    /// Reads the LUT in a sequence item. Returns `None` if there is none.
    fn of(item: Elements<'_>, is_signed: bool) -> Option<Self> {
        let described = item.clone().find(|element| element.tag == tags::LUT_DESCRIPTOR)?;
        let stated = item.clone().find(|element| element.tag == tags::LUT_DATA)?;
        Self::from_parts(&little_endian(&described), &little_endian(&stated), is_signed)
    }

    /// Builds a LUT from its descriptor (entry count, first mapped value and bits per entry) and
    /// its data. 8-bit entries may be packed two per word.
    pub(super) fn from_parts(descriptor: &[u8], stated: &[u8], is_signed: bool) -> Option<Self> {
        let &[count, first, bits] = descriptor.as_chunks::<2>().0.first_chunk::<3>()?;
        let count = match usize::from(u16::from_le_bytes(count)) {
            0 => 65_536,
            count => count,
        };
        let bits = u32::from(u16::from_le_bytes(bits));
        let values: Vec<u16> = if stated.len() < count * 2 && bits <= 8 {
            stated.iter().take(count).map(|value| u16::from(*value)).collect()
        } else {
            let words = stated.as_chunks::<2>().0.iter().take(count);
            words.map(|value| u16::from_le_bytes(*value)).collect()
        };
        let first = u16::from_le_bytes(first);
        let first = if is_signed { i64::from(first.cast_signed()) } else { i64::from(first) };
        (values.len() == count && (8..=16).contains(&bits)).then_some(Self { first, values, bits })
    }

    /// Returns the entry for a value. Values outside the table map to the first or last entry.
    pub(super) fn entry(&self, number: f64) -> f64 {
        #[expect(clippy::cast_possible_truncation, reason = "float-to-integer casts saturate")]
        let place = (number.round() as i64).saturating_sub(self.first);
        let last = self.values.len() - 1;
        let place = usize::try_from(place.max(0)).unwrap_or(last).min(last);
        f64::from(self.values[place])
    }

    /// Returns the largest entry.
    pub(super) fn largest_entry(&self) -> f64 {
        f64::from(self.values.iter().copied().max().unwrap_or(0))
    }

    /// Returns the largest value that an entry can represent.
    pub(super) fn highest(&self) -> f64 {
        f64::from((1_u32 << self.bits) - 1)
    }
}

/// The attributes of an instance that define the conversion from stored values to gray levels.
pub(super) struct GrayTransform {
    slope: f64,
    intercept: f64,
    modality: Option<Table>,
    window: Option<Window>,
    voi: Option<Table>,
    is_inverse: bool,
    padding: Option<(f64, f64)>,
}

const WANTED: [Tag; 9] = [
    tags::RESCALE_SLOPE,
    tags::RESCALE_INTERCEPT,
    tags::WINDOW_CENTER,
    tags::WINDOW_WIDTH,
    tags::VOILUT_FUNCTION,
    tags::PRESENTATION_LUT_SHAPE,
    tags::PIXEL_PADDING_VALUE,
    tags::PIXEL_PADDING_RANGE_LIMIT,
    tags::PIXEL_REPRESENTATION,
];

impl GrayTransform {
    pub(super) fn of(elements: &Elements<'_>, form: &PixelLayout, frame: usize) -> Self {
        let mut attributes = Attributes::read(elements.clone(), |tag| WANTED.contains(&tag));
        // Per-frame attributes take precedence over shared ones.
        let shared = (tags::SHARED_FUNCTIONAL_GROUPS_SEQUENCE, 0);
        for (tag, item) in [shared, (tags::PER_FRAME_FUNCTIONAL_GROUPS_SEQUENCE, frame)] {
            let groups = elements.clone().find(|element| element.tag == tag);
            let Some(group) = groups.and_then(|groups| groups.items().nth(item)) else { continue };
            let transforms = group.filter(|element| {
                let tag = element.tag;
                tag == tags::PIXEL_VALUE_TRANSFORMATION_SEQUENCE
                    || tag == tags::FRAME_VOILUT_SEQUENCE
            });
            for item in transforms.filter_map(|transform| transform.items().next()) {
                let mut own = Attributes::read(item, |tag| WANTED.contains(&tag));
                own.add(&attributes);
                attributes = own;
            }
        }
        let number = |tag| attributes.first(tag).trim().parse::<f64>().ok();
        let intercept = number(tags::RESCALE_INTERCEPT).unwrap_or(0.0);
        let table = |tag, is_signed| {
            let sequence = elements.clone().find(|element| element.tag == tag)?;
            Table::of(sequence.items().next()?, is_signed)
        };
        let window = || {
            let (center, width) = (number(tags::WINDOW_CENTER)?, number(tags::WINDOW_WIDTH)?);
            let shape = WindowShape::named(attributes.first(tags::VOILUT_FUNCTION))?;
            let is_usable = center.is_finite() && width.is_finite() && width > 0.0;
            is_usable.then_some(Window { center, width, shape })
        };
        let is_inverse = match attributes.first(tags::PRESENTATION_LUT_SHAPE) {
            "INVERSE" => true,
            "IDENTITY" => false,
            _ => form.photometric == Photometric::Monochrome1,
        };
        let padding = number(tags::PIXEL_PADDING_VALUE).map(|value| {
            let limit = number(tags::PIXEL_PADDING_RANGE_LIMIT).unwrap_or(value);
            (value.min(limit), value.max(limit))
        });
        Self {
            slope: number(tags::RESCALE_SLOPE).filter(|slope| *slope != 0.0).unwrap_or(1.0),
            intercept,
            modality: table(tags::MODALITY_LUT_SEQUENCE, form.is_signed),
            window: window(),
            voi: table(tags::VOILUT_SEQUENCE, form.is_signed || intercept < 0.0),
            is_inverse,
            padding,
        }
    }

    /// Applies the modality transform to a stored value, which yields for example Hounsfield units.
    fn apply_modality_transform(&self, stored: f64) -> f64 {
        match &self.modality {
            Some(table) => table.entry(stored),
            None => stored * self.slope + self.intercept,
        }
    }

    /// Returns the gray level of each pixel, from black (0) to white (255). A requested window
    /// overrides that of the instance. Without any window, the frame's own value range is mapped
    /// from black to white.
    pub(super) fn gray(
        &self,
        samples: &Samples,
        requested: Option<Window>,
    ) -> RenderResult<Vec<u8>> {
        let shade = |brightness: f64| {
            let brightness = if self.is_inverse { 1.0 - brightness } else { brightness };
            #[expect(clippy::cast_possible_truncation, reason = "the value is between 0 and 255")]
            #[expect(clippy::cast_sign_loss, reason = "the value is between 0 and 255")]
            let shade = (brightness.clamp(0.0, 1.0) * 255.0).round() as u8;
            shade
        };
        let all = |brightness: &dyn Fn(f64) -> f64| {
            let mut last = (None, 0);
            let shades = samples.values.iter().map(|value| {
                if last.0 != Some(*value) {
                    last = (
                        Some(*value),
                        shade(brightness(self.apply_modality_transform(samples.number(*value)))),
                    );
                }
                last.1
            });
            Ok(shades.collect())
        };
        if let Some(window) = requested.or(self.window) {
            return all(&|number| window.brightness(number));
        }
        if let Some(table) = &self.voi {
            return all(&|number| table.entry(number) / table.highest());
        }
        let is_padding = |number: f64| {
            self.padding.is_some_and(|(first, last)| (first..=last).contains(&number))
        };
        let numbers = samples.values.iter().map(|value| samples.number(*value));
        let numbers = numbers
            .filter(|number| !is_padding(*number))
            .map(|one| self.apply_modality_transform(one));
        let (lowest, highest) = numbers
            .fold((f64::INFINITY, f64::NEG_INFINITY), |bounds, number| {
                (bounds.0.min(number), bounds.1.max(number))
            });
        if !lowest.is_finite() || !highest.is_finite() {
            return Err(RenderError::Damaged("all pixels are padding"));
        }
        let range = (highest - lowest).max(f64::MIN_POSITIVE);
        all(&|number| (number - lowest) / range)
    }
}
