-- title: Influenza immunisation
-- version: 1
-- source: Medulla definition based on CMS147, Influenza Immunization
-- counts: people
-- good: high
-- simplified: A patient-reported vaccination is included if it is recorded as an immunisation.

-- initial population: Patients aged 6 months or older at the start of the period with a visit
--   between three months before the period and its third month (the influenza season, for a
--   calendar year)
SELECT patient_key FROM people
WHERE birth_date <= {start - 6 months}
  AND patient_key IN (
    SELECT patient_key FROM visit
    WHERE class IN ('AMB', 'VR', 'HH') AND started_at >= {start - 3 months}
      AND started_at < {start + 3 months})

-- excluded: Hospice care in the period
SELECT patient_key FROM hospice

-- excepted: The vaccination was recorded as not done
SELECT patient_key FROM vaccination_not_done
WHERE {influenza-vaccine} AND given_at >= {start - 5 months} AND given_at < {start + 3 months}

-- numerator: Vaccinated between five months before the period and its third month
SELECT patient_key FROM vaccination
WHERE {influenza-vaccine} AND given_at >= {start - 5 months} AND given_at < {start + 3 months}
