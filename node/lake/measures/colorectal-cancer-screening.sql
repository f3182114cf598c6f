-- title: Colorectal cancer screening
-- version: 1
-- source: CMS130, Colorectal Cancer Screening, FHIR edition 0.1.000
-- counts: people
-- good: high
-- simplified: A visit is any outpatient, virtual or home visit.
-- simplified: Frailty, advanced illness and long-term nursing home care are not exclusions.

-- initial population: Patients aged 46 to 75 at the end of the period with a visit in the period
SELECT patient_key FROM people
WHERE age BETWEEN 46 AND 75 AND patient_key IN (SELECT patient_key FROM outpatient)

-- excluded: Hospice care in the period, colorectal cancer, or total colectomy
SELECT patient_key FROM hospice
UNION ALL
SELECT patient_key FROM diagnosis WHERE {colorectal-cancer} AND began_at < {end}
UNION ALL
SELECT patient_key FROM performed WHERE {colectomy} AND done_at < {end}

-- numerator: Screening in the period by faecal occult blood test, stool DNA test (also in the 2
--   years before), sigmoidoscopy or CT colonography (4 years before), or colonoscopy (9 years
--   before)
WITH examined AS (
  SELECT patient_key, system, code, display, done_at FROM performed
  UNION ALL
  SELECT patient_key, system, code, display, effective_at AS done_at FROM result
  WHERE value IS NOT NULL OR value_text IS NOT NULL
)
SELECT patient_key FROM examined
WHERE done_at < {end} AND (
  ({stool-blood-test} AND done_at >= {start})
  OR ({stool-dna-test} AND done_at >= {start - 2 years})
  OR (({sigmoidoscopy} OR {ct-colonography}) AND done_at >= {start - 4 years})
  OR ({colonoscopy} AND done_at >= {start - 9 years}))
