//! Page tokens for listings. Tokens are encrypted so that they reveal no record number, and are
//! bound to the tenant, the query and the caller so that no other caller can use them.
//!
//! A token is valid on every node that shares the store, including after a restart. Each listing
//! defines its own cursor format.

use actors_runtime::{SubmitError, secrets};
use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use schema_types::error_code::ErrorCode;
use sha2::{Digest, Sha256};

use crate::context::{Caller, Gateway};
use crate::error::ApiError;

/// The label of the shared secret, which includes the token format version.
const USED_FOR: &str = "pages-1";
/// The maximum size of a valid token, in bytes.
const TOKEN_BYTES_MAX: usize = 8 * 1024;
/// The parameters that may differ between pages of the same listing.
const PAGING_PARAMETERS: [&str; 2] = ["after", "limit"];

/// The tenant, caller and query that a page token is bound to.
pub struct Listing<'a> {
    /// The gateway of the tenant.
    pub gateway: &'a Gateway,
    /// The caller.
    pub caller: &'a Caller,
    /// The request path, or another name for the query.
    pub what: &'a str,
    /// The query parameters. `after` and `limit` may differ between pages.
    pub pairs: &'a [(String, String)],
}

/// Returns the error for an invalid page token, regardless of the cause.
pub fn invalid_page_token() -> ApiError {
    let reason = "after is not a token issued to this caller for this listing; omit it to start \
        from the first page";
    ApiError::new(ErrorCode::BadRequest, reason)
}

impl Listing<'_> {
    /// Encodes a cursor as a token for use in a URL.
    ///
    /// # Errors
    ///
    /// Fails if the token cannot be encrypted because its secret is unavailable.
    pub async fn encode_token(&self, place: &[u8]) -> Result<String, ApiError> {
        Ok(hex::encode(self.seal(place).await?))
    }

    /// Decodes the cursor from a URL token.
    ///
    /// # Errors
    ///
    /// Fails if the token is invalid or its secret is unavailable.
    pub async fn decode_token(&self, token: &str) -> Result<Vec<u8>, ApiError> {
        let sealed = hex::decode(token).map_err(|_| invalid_page_token())?;
        self.open(&sealed).await?.ok_or_else(invalid_page_token)
    }

    /// Encrypts a cursor into a token.
    ///
    /// # Errors
    /// Returns [`SubmitError`] if the secret cannot be read from the store.
    pub async fn seal(&self, place: &[u8]) -> Result<Vec<u8>, SubmitError> {
        let cipher = self.cipher().await?;
        let mut nonce = [0; NONCE_LEN];
        self.gateway.rng.fill(&mut nonce);
        let mut sealed = place.to_vec();
        let number = Nonce::assume_unique_for_key(nonce);
        let done = cipher.seal_in_place_append_tag(number, self.associated_data(), &mut sealed);
        done.map_err(|_| SubmitError::TooLarge { bytes: place.len() })?;
        Ok([&nonce[..], &sealed].concat())
    }

    /// Decrypts the cursor in a token. Returns `None` if the token was not issued for this listing
    /// and caller.
    ///
    /// # Errors
    /// Returns [`SubmitError`] if the secret cannot be read from the store.
    pub async fn open(&self, token: &[u8]) -> Result<Option<Vec<u8>>, SubmitError> {
        let parts = token.split_first_chunk::<NONCE_LEN>();
        let Some((nonce, sealed)) = parts.filter(|_| token.len() <= TOKEN_BYTES_MAX) else {
            return Ok(None);
        };
        let (cipher, mut place) = (self.cipher().await?, sealed.to_vec());
        let number = Nonce::assume_unique_for_key(*nonce);
        let opened = cipher.open_in_place(number, self.associated_data(), &mut place);
        let length = opened.ok().map(|place| place.len());
        Ok(length.map(|length| {
            place.truncate(length);
            place
        }))
    }

    async fn cipher(&self) -> Result<LessSafeKey, SubmitError> {
        let Gateway { runtime, rng, tenant, .. } = self.gateway;
        let secret = secrets::shared(runtime, &**rng, tenant, USED_FOR).await?;
        let key = UnboundKey::new(&AES_256_GCM, &secret);
        let damaged = |_| SubmitError::Damaged { place: "shared secret".to_owned() };
        key.map(LessSafeKey::new).map_err(damaged)
    }

    /// Returns the associated data: a digest of the tenant, the caller with their permissions and
    /// purpose, and the query.
    fn associated_data(&self) -> Aad<[u8; 32]> {
        let Caller { principal, purpose, authority, .. } = self.caller;
        let mut digest = Sha256::new();
        let mut bind = |text: &[u8]| {
            digest.update(u64::try_from(text.len()).unwrap_or(u64::MAX).to_be_bytes());
            digest.update(text);
        };
        bind(self.gateway.tenant.as_str().as_bytes());
        bind(principal.as_str().as_bytes());
        bind(purpose.as_bytes());
        // Serialisation cannot fail for names and strings.
        bind(&serde_json::to_vec(authority).unwrap_or_default());
        bind(self.what.as_bytes());
        let mut pairs: Vec<(String, &str)> = self
            .pairs
            .iter()
            .map(|(name, value)| (name.replace('_', "-"), value.as_str()))
            .filter(|(name, _)| !PAGING_PARAMETERS.contains(&name.as_str()))
            .collect();
        pairs.sort();
        for (name, value) in pairs {
            bind(name.as_bytes());
            bind(value.as_bytes());
        }
        Aad::from(digest.finalize().into())
    }
}
