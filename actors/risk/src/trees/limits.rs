//! Limits for machine-learning models.

/// The maximum size of a model file. For comparison, 1,000 trees of 31 leaves need 2 MB.
pub const FILE_BYTES_MAX: usize = 8 << 20;

/// The maximum number of features in a model.
pub const FEATURES_MAX: usize = 512;

/// The maximum number of trees in a model.
pub const TREES_MAX: usize = 2_000;

/// The maximum number of nodes in a tree, including leaves.
pub const NODES_MAX: usize = 1_023;

/// The maximum number of splits between the root of a tree and a leaf.
pub const DEPTH_MAX: usize = 64;

/// The maximum number of bin edges in a distribution.
pub const EDGES_MAX: usize = 64;

/// The maximum number of points in an isotonic curve.
pub const POINTS_MAX: usize = 1_000;

/// The longest feature window, in hours. A patient's state retains 8 days of values, and a
/// creatinine baseline needs 7.
pub const WINDOW_HOURS_MAX: u32 = 168;

/// The maximum number of values in a window; the latest ones are used. It equals the number of
/// values that a patient's state retains per measure. Training applies the same limit.
pub const VALUES_MAX: usize = 64;

/// The number of decimal places in a change feature. No measurement has more. Training subtracts
/// floating-point values and rounds the result to the same precision.
pub const CHANGE_DECIMALS: u32 = 6;

/// The minimum number of predictions for a meaningful comparison of distributions. With ten bins,
/// 500 samples from an unchanged distribution give an index of 0.02 by chance.
pub const DRIFT_ROWS_MIN: u64 = 500;

/// The conventional stability index at which a distribution should be reviewed.
pub const DRIFT_WATCH: f64 = 0.1;

/// The conventional stability index at which the population is considered different from the
/// training population.
pub const DRIFT_CHANGED: f64 = 0.25;
