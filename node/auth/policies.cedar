// What is allowed unless the site has policies of its own (`policies` in `[identity]`). Everything
// else is denied. Principals are users in roles, with `facilities`; resources are patients, devices,
// facilities (with `facilities`) and desks: what belongs to no single one of them.

// Who treats patients sees and writes what treatment needs: where they work, or wherever the patient
// is when they broke the glass.
@id("clinicians-treat")
permit (principal in Role::"clinician", action, resource)
when {
  (["TREAT", "ETREAT"].contains(context.purpose) ||
   // They give patients what these may take along, and look after beds and devices.
   action == Action::"read" &&
   (context.purpose == "PATRQT" || context.purpose == "HOPERAT" && !(resource is Patient))) &&
  action != Action::"erase" &&
  action != Action::"correct" &&
  !(resource is Desk) &&
  (principal.facilities.isEmpty() ||
   resource.facilities.isEmpty() ||
   principal.facilities.containsAny(resource.facilities) ||
   context.emergency)
};

// What carries a security label, such as records of a programme for substance use (42 CFR Part 2), is
// seen by those who have the role for it, with the patient's consent, in an emergency, and by the
// patient. The labels R and V on the Patient apply to the whole record.
@id("labelled-parts-are-withheld")
forbid (principal, action == Action::"read", resource)
when { !resource.labels.isEmpty() }
unless {
  principal in Role::"labelled-records" || context.consent == "permit" || context.emergency ||
  (principal in Role::"privacy-officer" || context.own_record) && context.purpose == "PATRQT"
};

// Who may see a record is the patient's word. Whoever treats records it too, but not where it keeps
// the record, or labelled parts of it, from them: then a privacy officer does, or the system by which
// patients are registered. Whom a consent refuses by name never changes it, whatever stands here.
@id("nobody-opens-a-record-to-themselves")
forbid (principal, action, resource is Patient)
when { context.records_consent && (context.consent == "deny" || !resource.labels.isEmpty()) }
unless {
  principal in Role::"privacy-officer" || principal in Role::"system" ||
  principal in Role::"labelled-records" && context.consent != "deny"
};

@id("privacy-officers-record-consent")
permit (principal in Role::"privacy-officer", action, resource is Patient)
when { context.records_consent };

// Lists of patients and alerts; each entry is judged again.
@id("clinicians-list")
permit (principal in Role::"clinician", action == Action::"read", resource in Group::"clinical-desks")
when {
  ["TREAT", "ETREAT"].contains(context.purpose) ||
  context.purpose == "HOPERAT" && resource == Desk::"facilities"
};

// A question over all patients shows those of every facility. Who works somewhere asks over those who
// lie there: as a list, of which each entry is judged.
@id("unbound-clinicians-ask-over-all")
permit (principal in Role::"clinician", action == Action::"read", resource == Desk::"query")
when { ["TREAT", "ETREAT", "HOPERAT"].contains(context.purpose) && principal.facilities.isEmpty() };

// Sending systems write; they read nothing back.
@id("systems-report")
permit (
  principal in Role::"system",
  action in [Action::"create", Action::"update", Action::"delete", Action::"execute"],
  resource
) when { !(resource is Desk) };

// Systems to which this node sends HL7 v2, and those that ask it by queries: of patients alone.
@id("receivers-are-told")
permit (principal in Role::"receiver", action == Action::"read", resource)
when {
  context.purpose == "TREAT" && !(resource is Desk) &&
  (principal.facilities.isEmpty() ||
   resource.facilities.isEmpty() ||
   principal.facilities.containsAny(resource.facilities))
};

// Researchers get aggregates of de-identified data from SQL, and no single record.
@id("researchers-ask-for-aggregates")
permit (principal in Role::"researcher", action == Action::"read", resource)
when {
  context.purpose == "HRESCH" &&
  (resource == Desk::"research" ||
   resource is Patient && context.aggregate &&
   (principal.facilities.isEmpty() || principal.facilities.containsAny(resource.facilities)))
};

// The purpose HPAYMT shows claims, coverage, encounters, diagnoses and procedures, but no findings.
@id("billing-reads-for-payment")
permit (principal in Role::"billing", action == Action::"read", resource)
when {
  context.purpose == "HPAYMT" &&
  (resource in [Group::"fhir-types", Group::"reference-data", Group::"payments"] ||
   resource == Desk::"patients" ||
   resource is Patient &&
   (principal.facilities.isEmpty() ||
    resource.facilities.isEmpty() ||
    principal.facilities.containsAny(resource.facilities)))
};

// Patients read their own record with its audit trail, and the reference data that it points to.
@id("patients-read-their-record")
permit (principal in Role::"patient", action == Action::"read", resource)
when {
  context.purpose == "PATRQT" &&
  (context.own_record || resource in [Group::"fhir-types", Group::"reference-data"])
};

@id("operators-run-the-cluster")
permit (principal in Role::"operator", action, resource in Group::"operating-desks")
when { ["HSYSADMIN", "HOPERAT"].contains(context.purpose) };

// They note what they found, too: that is a record of its own.
@id("auditors-review")
permit (principal in Role::"auditor", action == Action::"execute", resource == Desk::"audit");

@id("auditors-read-the-trail")
permit (principal in Role::"auditor", action == Action::"read", resource == Desk::"audit");

// They answer those who ask for their own data: all of it, and who saw it.
@id("privacy-officers-give-copies")
permit (principal in Role::"privacy-officer", action == Action::"read", resource is Patient)
when { context.purpose == "PATRQT" };

// They search consents. Each match is judged again in its patient's record.
@id("privacy-officers-find-consents")
permit (
  principal in Role::"privacy-officer",
  action == Action::"read",
  resource == Facility::"directory.Consent"
) when { context.purpose == "PATRQT" };

// A record is erased because the patient asks, or because nobody has to keep it any longer.
@id("privacy-officers-erase")
permit (principal in Role::"privacy-officer", action == Action::"erase", resource is Patient)
when { ["PATRQT", "HOPERAT"].contains(context.purpose) };

// Health information management moves and retracts misfiled data and splits records. It needs this
// permission, and read access, for both records.
@id("records-managers-correct")
permit (principal in Role::"records-manager", action in [Action::"read", Action::"correct"], resource)
when {
  ["TREAT", "HOPERAT"].contains(context.purpose) &&
  (resource is Patient || resource == Desk::"patients") &&
  (principal.facilities.isEmpty() ||
   resource.facilities.isEmpty() ||
   principal.facilities.containsAny(resource.facilities))
};

@id("administrators-end-sessions")
permit (principal in Role::"administrator", action, resource == Desk::"sessions");

// Policies and organisations, for a whole cluster. Whoever changes policies must be able to change
// them again: the node refuses others.
@id("administrators-govern")
permit (principal in Role::"administrator", action, resource in Group::"governing-desks");
