// The default access policies, used unless the site configures its own (`policies` in
// `[identity]`). Anything that is not permitted here is denied. Principals are users, with roles
// and `facilities`. Resources are patients, devices and facilities, each with `facilities`, and
// desks. A desk is a function that belongs to no single entity, such as a list or the audit log.

// Clinicians can read and write data for treatment in the facilities where they work, or in any
// facility with break-glass access.
@id("clinicians-treat")
permit (principal in Role::"clinician", action, resource)
when {
  (["TREAT", "ETREAT"].contains(context.purpose) ||
   // They can also read data on a patient's request, and beds and devices for operations.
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

// Data with a security label, such as substance use disorder records (42 CFR Part 2), is visible
// only with the role for it, with the patient's consent, in an emergency, or on the patient's own
// request. The labels R and V on the Patient resource apply to the whole record.
@id("labelled-parts-are-withheld")
forbid (principal, action == Action::"read", resource)
when { !resource.labels.isEmpty() }
unless {
  principal in Role::"labelled-records" || context.consent == "permit" || context.emergency ||
  (principal in Role::"privacy-officer" || context.own_record) && context.purpose == "PATRQT"
};

// The patient's consent controls access to a record. Clinicians can record a consent, unless the
// record or its labelled parts are withheld from them. In that case a privacy officer or the
// registration system must record it. A user whom a consent denies by name can never change that
// consent, regardless of these policies.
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

// Lists of patients and alerts. Each entry is also authorised individually.
@id("clinicians-list")
permit (principal in Role::"clinician", action == Action::"read", resource in Group::"clinical-desks")
when {
  ["TREAT", "ETREAT"].contains(context.purpose) ||
  context.purpose == "HOPERAT" && resource == Desk::"facilities"
};

// A query over all patients covers every facility, so only clinicians without a facility
// restriction may run it. Other clinicians query the patients of their facilities as a list, in
// which each entry is authorised individually.
@id("unbound-clinicians-ask-over-all")
permit (principal in Role::"clinician", action == Action::"read", resource == Desk::"query")
when { ["TREAT", "ETREAT", "HOPERAT"].contains(context.purpose) && principal.facilities.isEmpty() };

// Sending systems can write but cannot read.
@id("systems-report")
permit (
  principal in Role::"system",
  action in [Action::"create", Action::"update", Action::"delete", Action::"execute"],
  resource
) when { !(resource is Desk) };

// Systems that receive HL7 v2 from this node or send it HL7 v2 queries. They cannot read desks.
@id("receivers-are-told")
permit (principal in Role::"receiver", action == Action::"read", resource)
when {
  context.purpose == "TREAT" && !(resource is Desk) &&
  (principal.facilities.isEmpty() ||
   resource.facilities.isEmpty() ||
   principal.facilities.containsAny(resource.facilities))
};

// Researchers get SQL aggregates of de-identified data, but no individual records.
@id("researchers-ask-for-aggregates")
permit (principal in Role::"researcher", action == Action::"read", resource)
when {
  context.purpose == "HRESCH" &&
  (resource == Desk::"research" ||
   resource is Patient && context.aggregate &&
   (principal.facilities.isEmpty() || principal.facilities.containsAny(resource.facilities)))
};

// The purpose HPAYMT covers claims, coverage, encounters, diagnoses and procedures, but no other
// clinical data.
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

// Auditors can also record the outcome of a review, which creates its own audit record.
@id("auditors-review")
permit (principal in Role::"auditor", action == Action::"execute", resource == Desk::"audit");

@id("auditors-read-the-trail")
permit (principal in Role::"auditor", action == Action::"read", resource == Desk::"audit");

// Privacy officers handle patients' access requests: the complete record and its access history.
@id("privacy-officers-give-copies")
permit (principal in Role::"privacy-officer", action == Action::"read", resource is Patient)
when { context.purpose == "PATRQT" };

// Privacy officers can search consents. Each match is also authorised against its patient's record.
@id("privacy-officers-find-consents")
permit (
  principal in Role::"privacy-officer",
  action == Action::"read",
  resource == Facility::"directory.Consent"
) when { context.purpose == "PATRQT" };

// A record is erased on the patient's request, or because its retention period has ended.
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

// Administrators manage policies and tenants for the whole cluster. The node rejects a policy
// change that would prevent its author from changing the policies again.
@id("administrators-govern")
permit (principal in Role::"administrator", action, resource in Group::"governing-desks");
