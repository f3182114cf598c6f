//! Checks that the decoded samples of every corpus file equal those that pydicom 3.0.2 reads with
//! the pylibjpeg codecs.

use std::path::Path;

use node_imaging::render::{PixelLayout, StoredFrames, decode};
use schema_dicom::DicomFile;

/// For each file: its name, whether its compression is lossy, the sum of all samples, and the sum
/// weighted by sample position, with weights that cycle from 1 to 8191.
const EXPECTED: [(&str, bool, i64, i64); 37] = [
    ("JPEGLSNearLossless_08.dcm", false, 25_000, 1_787_500),
    ("JPEGLSNearLossless_16.dcm", false, 6_007_250, 362_509_875),
    ("MR_small.dcm", false, 2_125_338, 4_843_353_469),
    ("MR_small_RLE.dcm", false, 2_125_338, 4_843_353_469),
    ("MR_small_bigendian.dcm", false, 2_125_338, 4_843_353_469),
    ("MR_small_expb.dcm", false, 2_125_338, 4_843_353_469),
    ("MR_small_implicit.dcm", false, 2_125_338, 4_843_353_469),
    ("MR_small_jp2klossless.dcm", false, 2_125_338, 4_843_353_469),
    ("MR_small_jpeg_ls_lossless.dcm", false, 2_125_338, 4_843_353_469),
    ("MR_small_padded.dcm", false, 2_125_338, 4_843_353_469),
    ("SC_jpeg_no_color_transform.dcm", true, 47_967_014, 196_450_582_776),
    ("SC_jpeg_no_color_transform_2.dcm", true, 48_294_336, 197_797_705_693),
    ("SC_rgb_dcmtk_+eb+cr.dcm", true, 3_832_300, 14_172_321_912),
    ("SC_rgb_dcmtk_+eb+cy+n1.dcm", true, 3_834_700, 14_401_602_441),
    ("SC_rgb_dcmtk_+eb+cy+n2.dcm", true, 3_836_400, 14_402_735_458),
    ("SC_rgb_dcmtk_+eb+cy+np.dcm", true, 3_834_700, 14_401_602_441),
    ("SC_rgb_dcmtk_+eb+cy+s2.dcm", true, 3_836_400, 14_402_735_458),
    ("SC_rgb_dcmtk_+eb+cy+s4.dcm", true, 3_836_400, 14_402_735_458),
    ("SC_rgb_gdcm_KY.dcm", false, 3_831_000, 14_167_834_562),
    ("SC_rgb_jls_lossy_line.dcm", false, 3_840_000, 14_214_056_380),
    ("SC_rgb_jls_lossy_sample.dcm", false, 3_840_000, 14_214_056_380),
    ("SC_rgb_jpeg.dcm", true, 47_967_014, 196_450_582_776),
    ("examples_jpeg2k.dcm", false, 31_821_736, 130_598_993_081),
    ("examples_overlay.dcm", false, 27_833_052, 114_117_465_358),
    ("examples_palette.dcm", false, 15_024_554, 60_586_219_400),
    ("examples_rgb_color.dcm", false, 7_895_026, 32_857_613_121),
    ("examples_ybr_color.dcm", true, 613_482_378, 2_512_458_551_070),
    ("rtdose.dcm", false, 1_519_910_000, 1_134_497_526_000),
    ("rtdose_1frame.dcm", false, 101_378_000, 4_706_067_000),
    ("rtdose_expb.dcm", false, 1_519_910_000, 1_134_497_526_000),
    ("rtdose_expb_1frame.dcm", false, 101_378_000, 4_706_067_000),
    ("rtdose_rle.dcm", false, 1_519_910_000, 1_134_497_526_000),
    ("rtdose_rle_1frame.dcm", false, 101_378_000, 4_706_067_000),
    ("charset_files/chrFrenMulti.dcm", false, 141_765, 69_777_540),
    ("charset_files/chrH32.dcm", false, 141_765, 69_777_540),
    ("charset_files/chrHbrw.dcm", false, 141_765, 69_777_540),
    ("charset_files/chrX1.dcm", false, 141_765, 69_777_540),
];

#[schema_testing::requires(corpus)]
#[test]
fn samples_match_the_reference_decoder() {
    let corpus = std::env::var("MEDULLA_CORPUS").expect("MEDULLA_CORPUS is set");
    let mut wrong = Vec::new();
    for (name, is_lossy, sum, weighted) in EXPECTED {
        let bytes = std::fs::read(Path::new(&corpus).join("dicom/files").join(name)).unwrap();
        let file = DicomFile::open(&bytes).unwrap();
        let form = PixelLayout::of(file.elements()).unwrap();
        let frames = StoredFrames::find(file.elements(), &file.syntax, form.frames).unwrap();
        let (mut count, mut read, mut read_weighted) = (0_i64, 0_i64, 0_i64);
        for frame in 0..form.frames {
            for value in decode(&frames, &form, &file.syntax, frame).unwrap().values {
                read += i64::from(value);
                read_weighted += i64::from(value) * (count % 8_191 + 1);
                count += 1;
            }
        }
        // Lossy decoders may differ by one in each sample.
        let apart = if is_lossy { count } else { 0 };
        if (read - sum).abs() > apart || (read_weighted - weighted).abs() > apart * 8_191 {
            wrong.push(format!("{name}: {read} {read_weighted} of {count}"));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}
