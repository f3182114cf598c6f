//! Image scaling: area averaging to reduce an image, and linear interpolation to enlarge it.

/// An 8-bit image with interleaved colour components.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Pixels {
    pub(super) width: usize,
    pub(super) height: usize,
    /// 1 for grayscale, 3 for colour.
    pub(super) colours: usize,
    pub(super) shades: Vec<u8>,
}

/// For each output pixel, the indexes and weights of the source pixels.
type SourceWeights = Vec<Vec<(usize, f32)>>;

impl Pixels {
    pub(super) fn scaled(&self, width: usize, height: usize) -> Self {
        let Self { colours, .. } = *self;
        let across = source_weights(self.width, width);
        let down = source_weights(self.height, height);
        let mut narrow = vec![0.0_f32; width * self.height * colours];
        let lines = self.shades.chunks_exact(self.width * colours);
        for (line, into) in lines.zip(narrow.chunks_exact_mut(width * colours)) {
            for (pixel, shares) in into.chunks_exact_mut(colours).zip(&across) {
                for (colour, shade) in pixel.iter_mut().enumerate() {
                    let part =
                        |(at, share): &(usize, f32)| f32::from(line[at * colours + colour]) * share;
                    *shade = shares.iter().map(part).sum();
                }
            }
        }
        let line = width * colours;
        let mut shades = Vec::with_capacity(line * height);
        for shares in &down {
            for place in 0..line {
                let part = |(at, share): &(usize, f32)| narrow[at * line + place] * share;
                let shade: f32 = shares.iter().map(part).sum();
                #[expect(clippy::cast_possible_truncation, reason = "the value is clamped")]
                #[expect(clippy::cast_sign_loss, reason = "the value is clamped")]
                shades.push(shade.round().clamp(0.0, 255.0) as u8);
            }
        }
        Self { width, height, colours, shades }
    }
}

#[expect(clippy::cast_precision_loss, reason = "image dimensions are small")]
#[expect(clippy::cast_possible_truncation, reason = "image dimensions are small")]
#[expect(clippy::cast_sign_loss, reason = "pixel positions are not negative")]
fn source_weights(from: usize, to: usize) -> SourceWeights {
    let step = from as f32 / to as f32;
    let last = from.saturating_sub(1);
    let of_pixel = |at: usize| {
        if step <= 1.0 {
            let middle = ((at as f32 + 0.5) * step - 0.5).clamp(0.0, last as f32);
            let (left, share) = (middle.floor() as usize, middle.fract());
            return vec![(left, 1.0 - share), ((left + 1).min(last), share)];
        }
        let (begin, end) = (at as f32 * step, ((at + 1) as f32 * step).min(from as f32));
        let covered = (begin as usize)..=(end.ceil() as usize).saturating_sub(1).min(last);
        let share = |old: usize| {
            let (left, right) = (begin.max(old as f32), end.min((old + 1) as f32));
            (old, (right - left).max(0.0) / (end - begin))
        };
        covered.map(share).collect()
    };
    (0..to).map(of_pixel).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn downscaling_averages_pixels() {
        let pixels = Pixels {
            width: 4,
            height: 2,
            colours: 1,
            shades: vec![0, 100, 10, 30, 100, 200, 10, 30],
        };
        assert_eq!(pixels.scaled(2, 1).shades, [100, 20]);
        assert_eq!(pixels.scaled(4, 2).shades, pixels.shades);
        let flat = Pixels { width: 3, height: 3, colours: 3, shades: vec![77; 27] };
        for (width, height) in [(1, 1), (2, 5), (7, 2), (300, 1)] {
            let scaled = flat.scaled(width, height);
            assert!(
                scaled.shades.len() == width * height * 3
                    && scaled.shades.iter().all(|one| *one == 77)
            );
        }
    }
}
