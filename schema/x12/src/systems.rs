//! URIs of code systems and identifier systems.

/// Payer-assigned member numbers.
pub(crate) const MEMBER: &str = "urn:medulla:member-number";
/// Member number combined with first name, which distinguishes the persons of one policy in a
/// payer's file.
pub(crate) const INSURED: &str = "urn:medulla:insured-person";
/// Provider-assigned claim numbers (CLM01, CLP01).
pub(crate) const CLAIM: &str = "urn:medulla:claim-number";
/// Payer-assigned claim numbers (CLP07, REF*1K, REF*F8).
pub(crate) const PAYER_CLAIM: &str = "urn:medulla:payer-claim-number";
/// Payer identifiers as used in claims.
pub(crate) const PAYER: &str = "urn:medulla:payer-number";
/// Cheque or transfer numbers of payments.
pub(crate) const PAYMENT: &str = "urn:medulla:payment-number";
/// Trace numbers of requests and their responses.
pub(crate) const TRACE: &str = "urn:medulla:trace-number";
/// Prior authorisation numbers.
pub(crate) const PRIOR_AUTHORIZATION: &str = "urn:medulla:authorization-number";

pub(crate) const NPI: &str = "http://hl7.org/fhir/sid/us-npi";
pub(crate) const SSN: &str = "http://hl7.org/fhir/sid/us-ssn";
pub(crate) const MEDICARE: &str = "http://hl7.org/fhir/sid/us-mbi";
pub(crate) const TAX: &str = "urn:oid:2.16.840.1.113883.4.4";
pub(crate) const NAIC: &str = "urn:oid:2.16.840.1.113883.6.300";

pub(crate) const NUMBER_TYPE: &str = "http://terminology.hl7.org/CodeSystem/v2-0203";
pub(crate) const CARIN_NUMBER_TYPE: &str =
    "http://hl7.org/fhir/us/carin-bb/CodeSystem/C4BBIdentifierType";
pub(crate) const TAXONOMY: &str = "http://nucc.org/provider-taxonomy";

pub(crate) const CLAIM_TYPE: &str = "http://terminology.hl7.org/CodeSystem/claim-type";
pub(crate) const PRIORITY: &str = "http://terminology.hl7.org/CodeSystem/processpriority";
pub(crate) const PAYEE: &str = "http://terminology.hl7.org/CodeSystem/payeetype";
pub(crate) const RELATED_CLAIM: &str =
    "http://terminology.hl7.org/CodeSystem/ex-relatedclaimrelationship";
pub(crate) const CARE_TEAM: &str = "http://terminology.hl7.org/CodeSystem/claimcareteamrole";
pub(crate) const CARIN_CARE_TEAM: &str =
    "http://hl7.org/fhir/us/carin-bb/CodeSystem/C4BBClaimCareTeamRole";
pub(crate) const INFORMATION: &str =
    "http://terminology.hl7.org/CodeSystem/claiminformationcategory";
pub(crate) const CARIN_INFORMATION: &str =
    "http://hl7.org/fhir/us/carin-bb/CodeSystem/C4BBSupportingInfoType";
pub(crate) const DIAGNOSIS_TYPE: &str = "http://terminology.hl7.org/CodeSystem/ex-diagnosistype";
pub(crate) const CARIN_DIAGNOSIS_TYPE: &str =
    "http://hl7.org/fhir/us/carin-bb/CodeSystem/C4BBClaimDiagnosisType";
pub(crate) const ON_ADMISSION: &str =
    "http://terminology.hl7.org/CodeSystem/ex-diagnosis-on-admission";
pub(crate) const NUBC_ON_ADMISSION: &str =
    "https://www.nubc.org/CodeSystem/PresentOnAdmissionIndicator";
pub(crate) const PROCEDURE_TYPE: &str = "http://terminology.hl7.org/CodeSystem/ex-procedure-type";
pub(crate) const INCIDENT: &str = "http://terminology.hl7.org/CodeSystem/v3-ActCode";
pub(crate) const ABSENT: &str = "http://terminology.hl7.org/CodeSystem/data-absent-reason";

pub(crate) const ICD_10_CM: &str = "http://hl7.org/fhir/sid/icd-10-cm";
pub(crate) const ICD_9_CM: &str = "http://hl7.org/fhir/sid/icd-9-cm";
pub(crate) const ICD_10_PCS: &str = "http://www.cms.gov/Medicare/Coding/ICD10";
pub(crate) const CPT: &str = "http://www.ama-assn.org/go/cpt";
pub(crate) const HCPCS: &str = "http://www.cms.gov/Medicare/Coding/HCPCSReleaseCodeSets";
pub(crate) const CDT: &str = "http://www.ada.org/cdt";
pub(crate) const NDC: &str = "http://hl7.org/fhir/sid/ndc";
pub(crate) const HIPPS: &str = "https://www.cms.gov/Medicare/Medicare-Fee-for-Service-Payment/\
                                ProspMedicareFeeSvcPmtGen/HIPPSCodes";
pub(crate) const DRG: &str = "https://www.cms.gov/Medicare/Medicare-Fee-for-Service-Payment/\
                              AcuteInpatientPPS/MS-DRG-Classifications-and-Software";
pub(crate) const PLACE_OF_SERVICE: &str =
    "https://www.cms.gov/Medicare/Coding/place-of-service-codes/Place_of_Service_Code_Set";
pub(crate) const REVENUE: &str = "https://www.nubc.org/CodeSystem/RevenueCodes";
pub(crate) const TYPE_OF_BILL: &str = "https://www.nubc.org/CodeSystem/TypeOfBill";
pub(crate) const ADMISSION_TYPE: &str =
    "https://www.nubc.org/CodeSystem/PriorityTypeOfAdmitOrVisit";
pub(crate) const POINT_OF_ORIGIN: &str = "https://www.nubc.org/CodeSystem/PointOfOrigin";
pub(crate) const DISCHARGE_STATUS: &str = "https://www.nubc.org/CodeSystem/PatDischargeStatus";
pub(crate) const TOOTH: &str =
    "http://terminology.hl7.org/CodeSystem/ADAUniversalToothDesignationSystem";
pub(crate) const TOOTH_SURFACE: &str = "http://terminology.hl7.org/CodeSystem/ADAToothSurfaceCodes";
pub(crate) const MOUTH_AREA: &str = "http://terminology.hl7.org/CodeSystem/ADAAreaOralCavitySystem";

pub(crate) const ADJUDICATION: &str = "http://terminology.hl7.org/CodeSystem/adjudication";
pub(crate) const CARIN_ADJUDICATION: &str =
    "http://hl7.org/fhir/us/carin-bb/CodeSystem/C4BBAdjudication";
pub(crate) const CARIN_DISCRIMINATOR: &str =
    "http://hl7.org/fhir/us/carin-bb/CodeSystem/C4BBAdjudicationDiscriminator";
pub(crate) const ADJUSTMENT_REASON: &str = "https://x12.org/codes/claim-adjustment-reason-codes";
pub(crate) const ADJUSTMENT_GROUP: &str = "https://codesystem.x12.org/005010/1033";
pub(crate) const REMARK: &str = "https://x12.org/codes/remittance-advice-remark-codes";
pub(crate) const PAYMENT_TYPE: &str = "http://terminology.hl7.org/CodeSystem/payment-type";
pub(crate) const PAYMENT_EXTENT: &str = "http://terminology.hl7.org/CodeSystem/ex-paymenttype";
pub(crate) const PROVIDER_ADJUSTMENT: &str = "https://codesystem.x12.org/005010/426";

pub(crate) const RELATIONSHIP: &str =
    "http://terminology.hl7.org/CodeSystem/subscriber-relationship";
pub(crate) const COVERAGE_CLASS: &str = "http://terminology.hl7.org/CodeSystem/coverage-class";
pub(crate) const FILING_INDICATOR: &str = "https://codesystem.x12.org/005010/1032";
pub(crate) const INSURANCE_LINE: &str = "https://codesystem.x12.org/005010/1205";
pub(crate) const SERVICE_TYPE: &str = "https://codesystem.x12.org/005010/1365";
pub(crate) const REJECTION: &str = "https://codesystem.x12.org/005010/901";
pub(crate) const BENEFIT_TYPE: &str = "http://terminology.hl7.org/CodeSystem/benefit-type";
pub(crate) const BENEFIT_INFORMATION: &str = "https://codesystem.x12.org/005010/1390";
pub(crate) const BENEFIT_NETWORK: &str = "http://terminology.hl7.org/CodeSystem/benefit-network";
pub(crate) const BENEFIT_TERM: &str = "http://terminology.hl7.org/CodeSystem/benefit-term";
pub(crate) const BENEFIT_UNIT: &str = "http://terminology.hl7.org/CodeSystem/benefit-unit";

pub(crate) const TASK: &str = "http://terminology.hl7.org/CodeSystem/financialtaskcode";
pub(crate) const TASK_INPUT: &str = "http://terminology.hl7.org/CodeSystem/financialtaskinputtype";
pub(crate) const STATUS_CATEGORY: &str = "https://codesystem.x12.org/external/507";
pub(crate) const STATUS: &str = "https://codesystem.x12.org/external/508";
pub(crate) const REVIEW_ACTION: &str = "https://codesystem.x12.org/005010/306";
pub(crate) const REVIEW_REASON: &str = "https://codesystem.x12.org/external/886";
