//! Tests of message-to-resource mapping through the public API. All people are fictitious.

#[cfg(test)]
mod corpus;
#[cfg(test)]
mod fixture;
#[cfg(test)]
mod kinds;
#[cfg(test)]
mod overlay;
