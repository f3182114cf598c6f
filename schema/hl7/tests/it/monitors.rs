//! Tests of IHE PCD-01 ORU messages from monitors and pumps: IEEE 11073 codes and units, and
//! containment paths in OBX-4.

use schema_hl7::MessageContent;
use schema_types::clinical::{Observation, ObservationStatus, ObservationValue};
use schema_types::measure::Measure;

use crate::fixture::{PID, PV1, at, join, msh, read};

fn observations(segments: &[&str]) -> Vec<Observation> {
    let head = [&msh("ORU^R01^ORU_R01"), PID, PV1];
    let MessageContent::Observations(people) =
        read(&[join(&head), join(segments)].concat()).unwrap().payload
    else {
        panic!("not an ORU")
    };
    people.into_iter().flat_map(|results| results.observations).collect()
}

const OBR: &str =
    "OBR|1|AB1^Monitor|CD1^Monitor|182777000^monitoring of patient^SCT|||20261120080000+0000";

#[test]
fn device_rows_are_not_results() {
    let found = observations(&[
        OBR,
        "OBX|1||69965^MDC_DEV_MON_PHYSIO_MULTI_PARAM_MDS^MDC|1.0.0.0|||||||X|||||||MON7^WARD1",
        "OBX|2||69854^MDC_DEV_METER_PRESS_BLD_VMD^MDC|1.1.0.0|||||||X",
        "OBX|3||69855^MDC_DEV_METER_PRESS_BLD_CHAN^MDC|1.1.1.0|||||||X",
        "OBX|4|NM|150021^MDC_PRESS_BLD_NONINV_SYS^MDC|1.1.1.150021|121|266016^MDC_DIM_MMHG^MDC||\
         |||R|||20261120080100+0000",
        "OBX|5|NM|150022^MDC_PRESS_BLD_NONINV_DIA^MDC|1.1.1.150022|80|266016^MDC_DIM_MMHG^MDC||\
         |||R",
        "OBX|6||69642^MDC_DEV_ANALY_SAT_O2_VMD^MDC|1.2.0.0|||||||X|||||||OXI3^WARD1",
        "OBX|7|NM|150456^MDC_PULS_OXIM_SAT_O2^MDC|1.2.1.150456|96|262688^MDC_DIM_PERCENT^MDC|||||R",
    ]);
    let measured: Vec<(Measure, String)> = found
        .iter()
        .filter_map(|one| one.measured.map(|(measure, value)| (measure, value.to_string())))
        .collect();
    let expected = [
        (Measure::SystolicPressure, "121"),
        (Measure::DiastolicPressure, "80"),
        (Measure::OxygenSaturation, "96"),
    ];
    assert_eq!(measured, expected.map(|(measure, value)| (measure, value.to_owned())));
    assert_eq!(found.len(), 3);
    let times = [at("20261120080100"), at("20261120080000")];
    assert_eq!([found[0].effective_at, found[1].effective_at], times);
    let devices: Vec<&str> = found.iter().map(|one| one.device.as_ref().unwrap().key()).collect();
    assert_eq!(devices[0], devices[1]);
    assert!(devices[0].ends_with("MON7") && devices[2].ends_with("OXI3"), "{devices:?}");
    assert!(
        found.iter().all(|one| one.status == ObservationStatus::Preliminary),
        "R: not verified"
    );
}

#[test]
fn a_waveform_uses_the_sample_rate_sent_by_the_monitor() {
    let found = observations(&[
        OBR,
        "OBX|1|NA|131329^MDC_ECG_LEAD_I^MDC|1.1.1.1001|0.0^0.03^-0.1|\
         266418^MDC_DIM_MILLI_VOLT^MDC|||||F|||20261120080000+0000",
        "OBX|2|NM|0^MDC_ATTR_SAMP_RATE^MDC|1.1.1.1001.1|250.0|264608^MDC_DIM_PER_SEC^MDC|||||F",
        "OBX|3|NR|0^MDC_ATTR_DATA_RANGE^MDC|1.1.1.1001.2|-5.0^10.0|266418^MDC_DIM_MILLI_VOLT^MDC||\
         |||F",
    ]);
    let [curve] = &found[..] else { panic!("expected one waveform: {}", found.len()) };
    let ObservationValue::Sampled { period_ms, data, .. } = &curve.value else {
        panic!("no curve")
    };
    assert_eq!((period_ms.to_string().as_str(), data.as_str()), ("4", "0.0 0.03 -0.1"));
    assert!(curve.details.note.expose().contains("MDC_ATTR_DATA_RANGE"));
}
