//! Converts stored colour values to RGB (PS3.3 C.7.6.3.1.2).

use dicom_core::Tag;
use dicom_dictionary_std::tags;
use schema_dicom::{Elements, little_endian};

use super::form::{Photometric, PixelLayout};
use super::gray::Table;
use super::samples::Samples;
use super::{RenderError, RenderResult};

const TABLES: [(Tag, Tag); 3] = [
    (tags::RED_PALETTE_COLOR_LOOKUP_TABLE_DESCRIPTOR, tags::RED_PALETTE_COLOR_LOOKUP_TABLE_DATA),
    (
        tags::GREEN_PALETTE_COLOR_LOOKUP_TABLE_DESCRIPTOR,
        tags::GREEN_PALETTE_COLOR_LOOKUP_TABLE_DATA,
    ),
    (tags::BLUE_PALETTE_COLOR_LOOKUP_TABLE_DESCRIPTOR, tags::BLUE_PALETTE_COLOR_LOOKUP_TABLE_DATA),
];

/// Returns the red, green and blue values of each pixel, from 0 to 255.
pub(super) fn colours(
    elements: &Elements<'_>,
    form: &PixelLayout,
    samples: &Samples,
) -> RenderResult<Vec<u8>> {
    if samples.photometric == Photometric::Palette {
        return palette_to_rgb(elements, samples);
    }
    let above = form.bits_stored.saturating_sub(8);
    if form.is_signed || form.bits_stored < 8 {
        return Err(RenderError::Unsupported(
            "colour samples that are signed or have fewer than 8 bits",
        ));
    }
    let shade = |value: i32| u8::try_from((value >> above).clamp(0, 255)).unwrap_or(u8::MAX);
    let shades = samples.values.iter().map(|value| shade(*value));
    match samples.photometric {
        Photometric::Rgb => Ok(shades.collect()),
        Photometric::YbrFull => {
            let shades: Vec<u8> = shades.collect();
            Ok(shades.as_chunks::<3>().0.iter().flat_map(|pixel| ybr_to_rgb(*pixel)).collect())
        }
        Photometric::Monochrome1
        | Photometric::Monochrome2
        | Photometric::Palette
        | Photometric::YbrFull422
        | Photometric::YbrRct
        | Photometric::YbrIct => Err(RenderError::Unsupported("this colour space")),
    }
}

fn ybr_to_rgb(pixel: [u8; 3]) -> [u8; 3] {
    let [bright, blue, red] = pixel.map(f64::from);
    let (blue, red) = (blue - 128.0, red - 128.0);
    let rgb =
        [bright + 1.402 * red, bright - 0.344_136 * blue - 0.714_136 * red, bright + 1.772 * blue];
    #[expect(clippy::cast_possible_truncation, reason = "the value is clamped")]
    #[expect(clippy::cast_sign_loss, reason = "the value is clamped")]
    rgb.map(|shade| shade.round().clamp(0.0, 255.0) as u8)
}

fn palette_to_rgb(elements: &Elements<'_>, samples: &Samples) -> RenderResult<Vec<u8>> {
    let bytes =
        |tag| elements.clone().find(|element| element.tag == tag).map(|one| little_endian(&one));
    let mut tables = Vec::with_capacity(TABLES.len());
    for (descriptor, entries) in TABLES {
        let Some(entries) = bytes(entries) else {
            return Err(RenderError::Unsupported("a segmented palette"));
        };
        let table = bytes(descriptor).and_then(|one| Table::from_parts(&one, &entries, false));
        tables.push(table.ok_or(RenderError::Damaged("invalid palette"))?);
    }
    // Some writers declare 16-bit entries but use only 8 bits.
    let most = tables.iter().map(Table::largest_entry).fold(0.0, f64::max);
    let highest =
        if most < 256.0 { 255.0 } else { tables.iter().map(Table::highest).fold(0.0, f64::max) };
    #[expect(clippy::cast_possible_truncation, reason = "the value is between 0 and 255")]
    #[expect(clippy::cast_sign_loss, reason = "the value is between 0 and 255")]
    let shade = |value: f64| (value / highest * 255.0).round().clamp(0.0, 255.0) as u8;
    let pixels = samples.values.iter().flat_map(|value| {
        let number = samples.number(*value);
        tables.iter().map(move |table| shade(table.entry(number)))
    });
    Ok(pixels.collect())
}
