//! Decodes compressed frames to samples, with one codec per submodule.

mod jpeg;
mod jpeg_2000;
mod jpeg_blocks;
mod jpeg_entropy;
mod jpeg_lossless;
mod jpeg_ls;
mod jpeg_ls_scan;
mod rle;

use super::form::Photometric;

pub(super) use jpeg::jpeg;
pub(super) use jpeg_2000::jpeg_2000;
pub(super) use jpeg_ls::jpeg_ls;
pub(super) use rle::rle;

/// The decoded samples of a compressed image, with the parameters from its header.
pub(super) struct CodecOutput {
    pub(super) rows: u32,
    pub(super) columns: u32,
    pub(super) samples: usize,
    /// Bits per sample.
    pub(super) precision: u32,
    /// Whether the samples are already sign-extended.
    pub(super) is_signed: bool,
    pub(super) photometric: Photometric,
    /// The samples, with the colour components of each pixel interleaved.
    pub(super) values: Vec<i32>,
}
