//! Geographic distance, for the `near` search parameter.

use rust_decimal::prelude::ToPrimitive;

use super::condition::QueryValue;
use super::value::SearchValue;

/// Mean radius of the earth, in kilometres.
const EARTH_KILOMETRES: f64 = 6_371.0;

/// Returns whether a location is within the distance given in `near`.
pub(super) fn is_near(requested: &[QueryValue], stated: &[Vec<SearchValue>]) -> bool {
    let requested = requested.iter().filter_map(|part| {
        let QueryValue::Number(_, number) = part else { return None };
        number.stated.to_f64()
    });
    let stated = stated.iter().flatten().filter_map(|part| {
        let SearchValue::Number(number) = part else { return None };
        number.stated.to_f64()
    });
    let (requested, stated): (Vec<f64>, Vec<f64>) = (requested.collect(), stated.collect());
    let ([latitude, longitude, within], [other_latitude, other_longitude]) =
        (&requested[..], &stated[..])
    else {
        return false;
    };
    kilometres((*latitude, *longitude), (*other_latitude, *other_longitude)) <= *within
}

/// Returns the great-circle distance between two positions given in degrees (haversine formula).
fn kilometres(one: (f64, f64), other: (f64, f64)) -> f64 {
    let half = |from: f64, to: f64| ((to - from).to_radians() / 2.0).sin().powi(2);
    let narrowing = one.0.to_radians().cos() * other.0.to_radians().cos();
    let part = half(one.0, other.0) + narrowing * half(one.1, other.1);
    2.0 * EARTH_KILOMETRES * part.sqrt().min(1.0).asin()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn distances_are_great_circle_distances() {
        // Berlin to Hamburg is 255 km.
        let way = kilometres((52.5200, 13.4050), (53.5511, 9.9937));
        assert!((way - 255.3).abs() < 1.0, "{way}");
        assert!((kilometres((0.0, 179.5), (0.0, -179.5)) - 111.2).abs() < 0.1);
    }
}
