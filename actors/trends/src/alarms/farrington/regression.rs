//! Quasi-Poisson regression with a log link, which models counts as a level, a trend and seasonal
//! periods. It uses iteratively reweighted least squares and fits twice to down-weight past
//! outbreaks.

// Index loops are clearer than iterators for small matrices.
#![expect(clippy::needless_range_loop, reason = "matrix columns are addressed by index")]

/// One column each for the level, the trend and nine seasonal periods.
const COLUMNS_MAX: usize = 11;

/// The iteration limit and the relative change in deviance that indicates convergence, as in R's
/// `glm`.
const ITERATIONS_MAX: usize = 25;
const CHANGE_MIN: f64 = 1e-8;

type Matrix = [[f64; COLUMNS_MAX]; COLUMNS_MAX];
type Vector = [f64; COLUMNS_MAX];

/// One baseline week.
#[derive(Debug, Clone, Copy)]
pub(super) struct Row {
    pub(super) count: f64,
    /// Time relative to the week being evaluated.
    pub(super) time: f64,
    /// The seasonal period. Period 0 is the season of the week being evaluated.
    pub(super) part: usize,
}

/// The fitted model's prediction for the week being evaluated.
#[derive(Debug, Clone, Copy)]
pub(super) struct Fit {
    /// Logarithm of the expected count.
    pub(super) level: f64,
    /// Variance of `level` for a dispersion of 1.
    pub(super) variance: f64,
    /// The variance-to-mean ratio of the counts. It is at least 1, the value for a Poisson
    /// distribution.
    pub(super) dispersion: f64,
    /// The trend divided by its standard error.
    pub(super) trend_t: f64,
    /// Residual degrees of freedom: the number of weeks minus the number of parameters.
    pub(super) freedom: f64,
}

impl Fit {
    pub(super) fn expected(&self) -> f64 {
        self.level.exp()
    }
}

/// Fits the model, down-weights weeks whose standardised residual exceeds `outbreak_above`, and
/// refits. Returns `None` if the fit does not converge.
pub(super) fn fit(rows: &[Row], has_trend: bool, outbreak_above: f64) -> Option<Fit> {
    let columns = Columns::from_rows(rows, has_trend);
    let first = columns.solve(rows, &vec![1.0; rows.len()])?;
    let weights = first.weights(rows, &columns, outbreak_above);
    let second = columns.solve(rows, &weights)?;
    let trend = columns.trend();
    let trend_t = trend
        .map_or(0.0, |at| second.factors[at] / (second.inverse[at][at] * second.dispersion).sqrt());
    Some(Fit {
        level: second.factors[0],
        variance: second.inverse[0][0],
        dispersion: second.dispersion.max(1.0),
        trend_t,
        freedom: second.freedom,
    })
}

/// The column layout of the design matrix.
#[derive(Debug)]
struct Columns {
    has_trend: bool,
    /// The column of each seasonal period. Period 0 and periods without data have no column.
    by_part: Vec<Option<usize>>,
    count: usize,
}

impl Columns {
    fn from_rows(rows: &[Row], has_trend: bool) -> Self {
        let mut count = 1 + usize::from(has_trend);
        let last = rows.iter().map(|row| row.part).max().unwrap_or_default();
        let by_part = (0..=last).map(|part| {
            let is_there = part > 0 && rows.iter().any(|row| row.part == part);
            is_there.then(|| {
                count += 1;
                count - 1
            })
        });
        let by_part = by_part.collect();
        Self { has_trend, by_part, count }
    }

    fn trend(&self) -> Option<usize> {
        self.has_trend.then_some(1)
    }

    fn vector(&self, row: &Row) -> Vector {
        let mut vector = [0.0; COLUMNS_MAX];
        vector[0] = 1.0;
        if self.has_trend {
            vector[1] = row.time;
        }
        if let Some(at) = self.by_part.get(row.part).copied().flatten() {
            vector[at] = 1.0;
        }
        vector
    }

    fn solve(&self, rows: &[Row], weights: &[f64]) -> Option<Solution> {
        let vectors: Vec<Vector> = rows.iter().map(|row| self.vector(row)).collect();
        let mut means: Vec<f64> = rows.iter().map(|row| row.count + 0.1).collect();
        let mut before = f64::INFINITY;
        for _ in 0..ITERATIONS_MAX {
            let mut square: Matrix = [[0.0; COLUMNS_MAX]; COLUMNS_MAX];
            let mut right: Vector = [0.0; COLUMNS_MAX];
            for (((row, vector), mean), weight) in
                rows.iter().zip(&vectors).zip(&means).zip(weights)
            {
                let target = mean.ln() + (row.count - mean) / mean;
                for i in 0..self.count {
                    let part = weight * mean * vector[i];
                    right[i] += part * target;
                    for j in 0..self.count {
                        square[i][j] += part * vector[j];
                    }
                }
            }
            let inverse = invert_matrix(square, self.count)?;
            let factors = matrix_times_vector(&inverse, &right, self.count);
            for (mean, vector) in means.iter_mut().zip(&vectors) {
                *mean = dot_product(&factors, vector, self.count).exp().max(f64::MIN_POSITIVE);
            }
            let deviance = deviance(rows, &means, weights);
            if !deviance.is_finite() {
                return None;
            }
            if (deviance - before).abs() / (deviance.abs() + 0.1) < CHANGE_MIN {
                return Some(self.solution(rows, weights, means, inverse, factors));
            }
            before = deviance;
        }
        None
    }

    fn solution(
        &self,
        rows: &[Row],
        weights: &[f64],
        means: Vec<f64>,
        inverse: Matrix,
        factors: Vector,
    ) -> Solution {
        let errors = rows.iter().zip(&means).zip(weights);
        let errors = errors.map(|((row, mean), weight)| weight * (row.count - mean).powi(2) / mean);
        let freedom = (rows.len() as f64 - self.count as f64).max(1.0);
        Solution { dispersion: errors.sum::<f64>() / freedom, means, inverse, factors, freedom }
    }
}

#[derive(Debug)]
struct Solution {
    means: Vec<f64>,
    inverse: Matrix,
    factors: Vector,
    dispersion: f64,
    freedom: f64,
}

impl Solution {
    /// Computes the weights for the second fit. Weeks far above the expected count are weighted by
    /// the inverse square of their Anscombe residual, which is close to normal even for small
    /// counts.
    fn weights(&self, rows: &[Row], columns: &Columns, outbreak_above: f64) -> Vec<f64> {
        let dispersion = self.dispersion.max(1.0);
        let weights = rows.iter().zip(&self.means).map(|(row, mean)| {
            let vector = columns.vector(row);
            let own = matrix_times_vector(&self.inverse, &vector, columns.count);
            let influence = mean * dot_product(&own, &vector, columns.count);
            let raw = 1.5 * (row.count.powf(2.0 / 3.0) * mean.powf(-1.0 / 6.0) - mean.sqrt());
            let residual = raw / (dispersion * (1.0 - influence).max(1e-9)).sqrt();
            if residual > outbreak_above { residual.powi(-2) } else { 1.0 }
        });
        let weights: Vec<f64> = weights.collect();
        // Normalise the weights so that their sum is unchanged.
        let sum: f64 = weights.iter().sum();
        weights.iter().map(|weight| weight * weights.len() as f64 / sum).collect()
    }
}

fn deviance(rows: &[Row], means: &[f64], weights: &[f64]) -> f64 {
    let parts = rows.iter().zip(means).zip(weights).map(|((row, mean), weight)| {
        let surprise = if row.count > 0.0 { row.count * (row.count / mean).ln() } else { 0.0 };
        2.0 * weight * (surprise - (row.count - mean))
    });
    parts.sum()
}

fn dot_product(a: &Vector, b: &Vector, count: usize) -> f64 {
    a.iter().zip(b).take(count).map(|(a, b)| a * b).sum()
}

fn matrix_times_vector(matrix: &Matrix, vector: &Vector, count: usize) -> Vector {
    let mut result = [0.0; COLUMNS_MAX];
    for (line, result) in matrix.iter().zip(&mut result).take(count) {
        *result = dot_product(line, vector, count);
    }
    result
}

/// Inverts a symmetric positive semi-definite matrix by Gauss-Jordan elimination. Returns `None` if
/// the matrix is singular.
fn invert_matrix(mut square: Matrix, count: usize) -> Option<Matrix> {
    let mut inverse: Matrix = [[0.0; COLUMNS_MAX]; COLUMNS_MAX];
    for at in 0..count {
        inverse[at][at] = 1.0;
    }
    for at in 0..count {
        let lead = square[at][at];
        if !lead.is_finite() || lead <= f64::MIN_POSITIVE {
            return None;
        }
        for column in 0..count {
            square[at][column] /= lead;
            inverse[at][column] /= lead;
        }
        for line in (0..count).filter(|line| *line != at) {
            let factor = square[line][at];
            for column in 0..count {
                square[line][column] -= factor * square[at][column];
                inverse[line][column] -= factor * inverse[at][column];
            }
        }
    }
    Some(inverse)
}
