//! Continuation tokens of listings: encrypted, so that they reveal no record number, and bound to
//! the organisation, the query and the caller, so that nobody can use another's.
//!
//! Each node of a store takes the tokens of the others, also after a restart. What a place is, each
//! listing says itself.

use actors_runtime::SubmitError;
use actors_runtime::secrets;
use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use schema_types::error_code::ErrorCode;
use sha2::{Digest, Sha256};

use crate::error::ApiError;
use crate::gateway::{Caller, Gateway};

/// What the secret is for, and which form tokens have.
const USED_FOR: &str = "pages-1";
/// Bytes of a token that may be one.
const TOKEN_BYTES_MAX: usize = 8 * 1024;
/// Parameters that may differ between two pages.
const OF_A_PAGE: [&str; 2] = ["after", "limit"];

/// Who lists what.
pub struct Listing<'a> {
    /// Whose data.
    pub gateway: &'a Gateway,
    /// Who asks.
    pub caller: &'a Caller,
    /// The path, or another name of the question.
    pub what: &'a str,
    /// What is asked for; `after` and `limit` may differ between two pages.
    pub pairs: &'a [(String, String)],
}

/// The error for an invalid continuation token, whatever is wrong with it.
pub(crate) fn foreign() -> ApiError {
    let reason = "after is not a token that this listing gave to you; leave it out to begin anew";
    ApiError::new(ErrorCode::BadRequest, reason)
}

impl Listing<'_> {
    /// The token of a place, for an address.
    pub(crate) async fn text(&self, place: &[u8]) -> Result<String, ApiError> {
        Ok(hex::encode(self.seal(place).await?))
    }

    /// The place of such a token.
    pub(crate) async fn place(&self, token: &str) -> Result<Vec<u8>, ApiError> {
        let sealed = hex::decode(token).map_err(|_| foreign())?;
        self.open(&sealed).await?.ok_or_else(foreign)
    }

    /// The token of a place.
    ///
    /// # Errors
    /// [`SubmitError`] when the store does not give the secret.
    pub async fn seal(&self, place: &[u8]) -> Result<Vec<u8>, SubmitError> {
        let cipher = self.cipher().await?;
        let mut nonce = [0; NONCE_LEN];
        self.gateway.rng.fill(&mut nonce);
        let mut sealed = place.to_vec();
        let number = Nonce::assume_unique_for_key(nonce);
        let done = cipher.seal_in_place_append_tag(number, self.bound(), &mut sealed);
        done.map_err(|_| SubmitError::TooLarge { bytes: place.len() })?;
        Ok([&nonce[..], &sealed].concat())
    }

    /// The place of a token; `None` when it is not one of this listing, of this caller.
    ///
    /// # Errors
    /// [`SubmitError`] when the store does not give the secret.
    pub async fn open(&self, token: &[u8]) -> Result<Option<Vec<u8>>, SubmitError> {
        let parts = token.split_first_chunk::<NONCE_LEN>();
        let Some((nonce, sealed)) = parts.filter(|_| token.len() <= TOKEN_BYTES_MAX) else {
            return Ok(None);
        };
        let (cipher, mut place) = (self.cipher().await?, sealed.to_vec());
        let number = Nonce::assume_unique_for_key(*nonce);
        let opened = cipher.open_in_place(number, self.bound(), &mut place);
        let length = opened.ok().map(|place| place.len());
        Ok(length.map(|length| {
            place.truncate(length);
            place
        }))
    }

    async fn cipher(&self) -> Result<LessSafeKey, SubmitError> {
        let Gateway { runtime, rng, tenant, .. } = self.gateway;
        let secret = secrets::shared(runtime, &**rng, (tenant, USED_FOR)).await?;
        let key = UnboundKey::new(&AES_256_GCM, &secret);
        let damaged = |_| SubmitError::Damaged { place: "shared secret".to_owned() };
        key.map(LessSafeKey::new).map_err(damaged)
    }

    /// The organisation, the caller with his rights and purpose, and the question.
    fn bound(&self) -> Aad<[u8; 32]> {
        let Caller { principal, purpose, authority, .. } = self.caller;
        let mut digest = Sha256::new();
        let mut bind = |text: &[u8]| {
            digest.update(u64::try_from(text.len()).unwrap_or(u64::MAX).to_be_bytes());
            digest.update(text);
        };
        bind(self.gateway.tenant.as_str().as_bytes());
        bind(principal.as_str().as_bytes());
        bind(purpose.as_bytes());
        // Names and words: they always have a form.
        bind(&serde_json::to_vec(authority).unwrap_or_default());
        bind(self.what.as_bytes());
        let mut pairs: Vec<(String, &str)> = self
            .pairs
            .iter()
            .map(|(name, value)| (name.replace('_', "-"), value.as_str()))
            .filter(|(name, _)| !OF_A_PAGE.contains(&name.as_str()))
            .collect();
        pairs.sort();
        for (name, value) in pairs {
            bind(name.as_bytes());
            bind(value.as_bytes());
        }
        Aad::from(digest.finalize().into())
    }
}
