-- title: Hypertension
-- version: 1
-- source: Medulla definition
-- counts: people

-- initial population: Patients who had an encounter in the period or the year before, and were
--   alive at its end
SELECT patient_key FROM seen

-- numerator: The condition is recorded as a diagnosis or problem and had not resolved before the
--   period
SELECT patient_key FROM illness WHERE {hypertension}
