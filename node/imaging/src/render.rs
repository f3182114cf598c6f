//! Pixel data: stored frames, decoded samples, and rendered images for users without a DICOM
//! viewer. Data that cannot be decoded with certainty is rejected, because an incorrect image can
//! harm a patient.
//!
//! | module | purpose |
//! |---|---|
//! | `form` | the pixel layout of an instance |
//! | `frames` | locates the bytes of a frame |
//! | `samples`, `codecs` | decode frame bytes to sample values |
//! | `gray`, `colours` | convert sample values to display values |
//! | `picture`, `scale`, `png`, `jpeg` | produce an image of a given size and format |

mod codecs;
mod colours;
mod form;
mod frames;
mod gray;
mod jpeg;
pub mod limits;
mod picture;
mod png;
mod samples;
mod scale;

pub use form::{Photometric, PixelLayout};
pub use frames::{StoredFrames, is_packed};
pub use gray::{Window, WindowShape};
pub use picture::{RenderRequest, RenderedImage, render_image};
pub use samples::{Samples, decode};

/// An error in rendering an image.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum RenderError {
    /// The instance has no pixel data.
    #[error("the object has no pixels")]
    NoPixels,
    /// The requested frame does not exist.
    #[error("the object has no such frame")]
    NoFrame,
    /// The encoding is not supported.
    #[error("unsupported pixel data: {0}")]
    Unsupported(&'static str),
    /// The pixel data does not match the attributes of the instance.
    #[error("corrupt pixel data: {0}")]
    Damaged(&'static str),
}

/// The result of a rendering operation.
pub type RenderResult<T> = Result<T, RenderError>;
