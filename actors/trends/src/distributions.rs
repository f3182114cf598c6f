//! Cumulative distribution functions and quantiles used by forecasts and alarms.
//!
//! All are based on the incomplete gamma and beta functions, evaluated as series and continued
//! fractions (Numerical Recipes, chapter 6; DLMF 8.9 and 8.17).

/// The maximum number of terms in a series or continued fraction. The worst case needs about the
/// square root of the largest count.
const TERMS_MAX: usize = 20_000;
/// The relative convergence tolerance.
const PRECISION: f64 = 1e-15;
/// A substitute for a zero denominator.
const TINY: f64 = 1e-300;
/// The number of bisection steps needed to compute a quantile to full precision.
const BISECTION_STEPS: usize = 80;

/// Coefficients of the Lanczos approximation for g = 7.
const LANCZOS: [f64; 8] = [
    676.520_368_121_885_1,
    -1_259.139_216_722_402_8,
    771.323_428_777_653_1,
    -176.615_029_162_140_6,
    12.507_343_278_686_905,
    -0.138_571_095_265_720_12,
    9.984_369_578_019_572e-6,
    1.505_632_735_149_311_6e-7,
];

/// Returns the natural logarithm of the gamma function for a positive argument.
fn ln_gamma(at: f64) -> f64 {
    let at = at - 1.0;
    let start = (0.999_999_999_999_809_9, 1.0);
    let (sum, _) = LANCZOS
        .iter()
        .fold(start, |(sum, place), factor| (sum + factor / (at + place), place + 1.0));
    let shifted = at + 7.5;
    0.5 * std::f64::consts::TAU.ln() + (at + 0.5) * shifted.ln() - shifted + sum.ln()
}

/// Returns the CDF of the gamma distribution with the given shape at `at`.
fn gamma_cdf(shape: f64, at: f64) -> f64 {
    if at <= 0.0 {
        return 0.0;
    }
    let front = (shape * at.ln() - at - ln_gamma(shape)).exp();
    if at < shape + 1.0 {
        let (mut term, mut sum, mut place) = (1.0 / shape, 1.0 / shape, shape);
        for _ in 0..TERMS_MAX {
            place += 1.0;
            term *= at / place;
            sum += term;
            if term < sum * PRECISION {
                break;
            }
        }
        return front * sum;
    }
    let mut below = at + 1.0 - shape;
    let mut fraction = ContinuedFraction::new(1.0 / below.max(TINY), 1.0 / TINY);
    let mut place = 0.0;
    for _ in 0..TERMS_MAX {
        place += 1.0;
        below += 2.0;
        if fraction.add_term(-place * (place - shape), below) {
            break;
        }
    }
    1.0 - front * fraction.value
}

/// Returns the CDF of the beta distribution at `at`.
fn beta_cdf(a: f64, b: f64, at: f64) -> f64 {
    if at <= 0.0 || at >= 1.0 {
        return at.clamp(0.0, 1.0);
    }
    // The continued fraction converges quickly only below this point, so use symmetry above it.
    if at > (a + 1.0) / (a + b + 2.0) {
        return 1.0 - beta_cdf_lower(b, a, 1.0 - at);
    }
    beta_cdf_lower(a, b, at)
}

fn beta_cdf_lower(a: f64, b: f64, at: f64) -> f64 {
    let front = ln_gamma(a + b) - ln_gamma(a) - ln_gamma(b) + a * at.ln() + b * (1.0 - at).ln();
    let first = 1.0 - (a + b) * at / (a + 1.0);
    let mut fraction =
        ContinuedFraction::new(1.0 / if first.abs() < TINY { TINY } else { first }, 1.0);
    let mut place = 0.0;
    for _ in 0..TERMS_MAX {
        place += 1.0;
        let twice = a + 2.0 * place;
        fraction.add_term(place * (b - place) * at / ((twice - 1.0) * twice), 1.0);
        let above = -(a + place) * (a + b + place) * at / (twice * (twice + 1.0));
        if fraction.add_term(above, 1.0) {
            break;
        }
    }
    front.exp() * fraction.value / a
}

/// A continued fraction, evaluated term by term with Lentz's method.
struct ContinuedFraction {
    value: f64,
    above: f64,
    below: f64,
}

impl ContinuedFraction {
    const fn new(first: f64, above: f64) -> Self {
        Self { value: first, above, below: first }
    }

    /// Adds a term and returns whether the value has converged.
    fn add_term(&mut self, numerator: f64, denominator: f64) -> bool {
        let not_zero = |value: f64| if value.abs() < TINY { TINY } else { value };
        self.below = 1.0 / not_zero(denominator + numerator * self.below);
        self.above = not_zero(denominator + numerator / self.above);
        let change = self.above * self.below;
        self.value *= change;
        (change - 1.0).abs() < PRECISION
    }
}

/// Returns the CDF of the standard normal distribution at `at`.
pub(crate) fn normal_cdf(at: f64) -> f64 {
    let from_middle = gamma_cdf(0.5, at * at / 2.0) / 2.0;
    if at < 0.0 { 0.5 - from_middle } else { 0.5 + from_middle }
}

/// Returns the quantile of the standard normal distribution for the probability `share`, limited to
/// ±9.
pub(crate) fn normal_quantile(share: f64) -> f64 {
    let (mut low, mut high) = (-9.0, 9.0);
    for _ in 0..BISECTION_STEPS {
        let middle = f64::midpoint(low, high);
        if normal_cdf(middle) < share {
            low = middle;
        } else {
            high = middle;
        }
    }
    f64::midpoint(low, high)
}

/// Returns the two-sided p-value of Student's t statistic.
pub(crate) fn student_t_p_value(t: f64, freedom: f64) -> f64 {
    beta_cdf(freedom / 2.0, 0.5, freedom / (freedom + t * t))
}

/// A count distribution whose variance is `dispersion` times its mean: negative binomial, or
/// Poisson for a dispersion of 1.
#[derive(Debug, Clone, Copy)]
pub(crate) struct CountDistribution {
    pub(crate) mean: f64,
    pub(crate) dispersion: f64,
}

impl CountDistribution {
    /// Returns the probability of a count less than or equal to `count`.
    pub(crate) fn cdf(self, count: f64) -> f64 {
        let above = self.dispersion - 1.0;
        if above < 1e-6 {
            return 1.0 - gamma_cdf(count + 1.0, self.mean);
        }
        beta_cdf(self.mean / above, count + 1.0, 1.0 / self.dispersion)
    }

    /// Returns the smallest count whose cumulative probability is at least `share`.
    pub(crate) fn quantile(self, share: f64) -> f64 {
        if self.mean <= 0.0 || self.cdf(0.0) >= share {
            return 0.0;
        }
        let (mut below, mut enough) = (0.0, 1.0);
        while self.cdf(enough) < share && enough < 1e15 {
            below = enough;
            enough *= 2.0;
        }
        while enough - below > 1.5 {
            let middle = f64::midpoint(below, enough).floor();
            if self.cdf(middle) < share {
                below = middle;
            } else {
                enough = middle;
            }
        }
        enough
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The expected values come from `qpois`, `qnbinom`, `pnorm`, `qnorm` and `pt` in R 4.5.
    #[test]
    fn quantiles_and_cdfs_match_r() {
        let quantiles = [
            (0.95, 17.3, 1.0, 24.0),
            (0.95, 17.3, 2.5, 29.0),
            (0.999, 0.4, 1.0, 3.0),
            (0.95, 5_000.0, 3.0, 5_203.0),
            (0.05, 250.0, 1.2, 222.0),
        ];
        for (share, mean, dispersion, expected) in quantiles {
            let found = CountDistribution { mean, dispersion }.quantile(share);
            assert!((found - expected).abs() < 0.5, "{mean} {dispersion}: {found}");
        }
        assert!((normal_cdf(1.3) - 0.903_199_515_4).abs() < 1e-9);
        assert!((normal_quantile(0.975) - 1.959_963_984_5).abs() < 1e-9);
        assert!((student_t_p_value(2.3, 17.0) - 0.034_387_033_3).abs() < 1e-9);
    }
}
