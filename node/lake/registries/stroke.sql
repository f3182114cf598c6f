-- title: Stroke and its sequelae
-- version: 1
-- source: Medulla definition
-- counts: people

-- initial population: Patients who had an encounter in the period or the year before, and were
--   alive at its end
SELECT patient_key FROM seen

-- numerator: Any history of stroke
SELECT patient_key FROM diagnosis WHERE {stroke} AND began_at < {end}
