//! Operations on accounts and on the caller's own session.

use super::{AFTER, Body, LIMIT, Operation, get, json, post};
use crate::account::{
    AccountChanged, AccountList, AccountRequest, FactorRequest, LockRequest, Me, MyPurposes,
    PasswordRequest, Waiting,
};

pub(super) const PEOPLE: &[Operation] = &[
    get::<AccountList>(
        "/api/v1/accounts",
        "listAccounts",
        "Lists user and system accounts, without secrets.",
        &[AFTER, LIMIT],
    ),
    post::<AccountChanged>(
        "/api/v1/accounts/{account}",
        "addAccount",
        "Adds an account on all nodes. The second factor is returned only once.",
        json::<AccountRequest>(
            r#"{"password": "correct horse battery", "roles": ["clinician"], "facilities": ["N"]}"#,
        ),
    ),
    post::<AccountChanged>(
        "/api/v1/accounts/{account}/lock",
        "lockAccount",
        "Locks or unlocks an account.",
        json::<LockRequest>(r#"{"locked": true}"#),
    ),
    post::<AccountChanged>(
        "/api/v1/accounts/{account}/end-sessions",
        "endSessions",
        "Ends all sessions of an account.",
        Body::Nothing,
    ),
    post::<AccountChanged>(
        "/api/v1/accounts/{account}/second-factor",
        "renewSecondFactor",
        "Creates a new second factor for an account. It is returned only once.",
        Body::Nothing,
    ),
    post::<AccountChanged>(
        "/api/v1/accounts/{account}/remove",
        "removeAccount",
        "Removes an account.",
        Body::Nothing,
    ),
    get::<Me>(
        "/api/v1/me",
        "showMe",
        "Returns the caller's identity and when the session expires.",
        &[],
    ),
    get::<MyPurposes>(
        "/api/v1/me/purposes",
        "listMyPurposes",
        "Lists what the caller may view, by purpose of use.",
        &[],
    ),
    post::<AccountChanged>(
        "/api/v1/me/password",
        "changeMyPassword",
        "Changes the caller's password.",
        json::<PasswordRequest>(
            r#"{"password": "correct horse battery", "code": "123456", "new": "staple them all"}"#,
        ),
    ),
    post::<AccountChanged>(
        "/api/v1/me/second-factor",
        "changeMySecondFactor",
        "Creates a new second factor for the caller. It is returned only once.",
        json::<FactorRequest>(r#"{"password": "correct horse battery", "code": "123456"}"#),
    ),
    post::<AccountChanged>(
        "/api/v1/me/leave",
        "leaveSession",
        "Ends the caller's session.",
        Body::Nothing,
    ),
    get::<Waiting>(
        "/api/v1/waiting",
        "countWaiting",
        "Returns the sizes of the work queues that the caller may view.",
        &[],
    ),
];
