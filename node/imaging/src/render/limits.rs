//! Limits on decoding and rendering (LIM-1).

/// Maximum number of samples in one frame, equal to 8,192 by 8,192 in grayscale. Each sample uses
/// four bytes during decoding.
pub const FRAME_SAMPLES_MAX: usize = 1 << 26;
/// Maximum number of frames in one instance.
pub const FRAMES_MAX: usize = 1 << 20;
/// Maximum width or height of a rendered image, in pixels.
pub const PICTURE_SIDE_MAX: u32 = 8_192;
/// Default width and height of a thumbnail, in pixels.
pub const THUMBNAIL_SIDE: u32 = 200;
/// Default JPEG quality, in percent.
pub const JPEG_QUALITY: u8 = 90;
