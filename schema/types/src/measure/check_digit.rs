//! Check digits of terminology codes. They are verified at compile time, so a mistyped code fails
//! the build.

/// Whether a LOINC code ends with its check digit (modulo 10, every second digit doubled).
pub(super) const fn is_loinc(code: &str) -> bool {
    let bytes = code.as_bytes();
    let Some(last) = bytes.len().checked_sub(1) else { return false };
    if last < 2 || bytes[last - 1] != b'-' || !bytes[last].is_ascii_digit() {
        return false;
    }
    let mut sum = 0;
    let mut place = 0;
    while place < last - 1 {
        let byte = bytes[last - 2 - place];
        if !byte.is_ascii_digit() {
            return false;
        }
        let digit = byte - b'0';
        sum += if place.is_multiple_of(2) { digit * 2 / 10 + digit * 2 % 10 } else { digit };
        place += 1;
    }
    (sum + bytes[last] - b'0').is_multiple_of(10)
}

/// Whether a SNOMED CT identifier ends with its check digit (Verhoeff).
pub(super) const fn is_snomed(code: &str) -> bool {
    let bytes = code.as_bytes();
    let mut check = 0;
    let mut place = 0;
    while place < bytes.len() {
        let byte = bytes[bytes.len() - 1 - place];
        if !byte.is_ascii_digit() {
            return false;
        }
        check = dihedral_multiply(check, permute_digit(byte - b'0', place));
        place += 1;
    }
    check == 0 && bytes.len() >= 6
}

/// Multiplication in the dihedral group of ten elements.
const fn dihedral_multiply(left: u8, right: u8) -> u8 {
    match (left < 5, right < 5) {
        (true, true) => (left + right) % 5,
        (true, false) => 5 + (left + right) % 5,
        (false, true) => 5 + (left + 5 - right) % 5,
        (false, false) => (left + 5 - right) % 5,
    }
}

const fn permute_digit(digit: u8, times: usize) -> u8 {
    const PERMUTATION: [u8; 10] = [1, 5, 7, 6, 2, 8, 3, 0, 9, 4];
    let mut digit = digit;
    let mut done = 0;
    while done < times % 8 {
        digit = PERMUTATION[digit as usize];
        done += 1;
    }
    digit
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_mistyped_codes() {
        for code in ["8867-4", "3150-0", "59408-5", "718-7", "80288-4"] {
            assert!(is_loinc(code), "{code}");
        }
        for code in ["3150-6", "11454-5", "8867-5", "8867", "-4", "", "88a7-4", "88674"] {
            assert!(!is_loinc(code), "{code}");
        }
        for code in ["422768004", "248234008", "300202002", "450847001", "130987000"] {
            assert!(is_snomed(code), "{code}");
        }
        for code in ["422768005", "450847002", "248234009", "", "0", "42276800x"] {
            assert!(!is_snomed(code), "{code}");
        }
    }
}
