//! Detects whether a broker's feed is stalled: it has no connection, lacks a subscription or cannot
//! store a message. Time is measured in ticks, which the feed generates once a second.

/// The number of ticks without a stable connection after which the feed is stalled.
const CONNECTION_TICKS_MAX: u32 = 3;
/// The number of ticks that the feed waits for a SUBACK or for a message to be stored.
const WAIT_TICKS_MAX: u32 = 10;

/// The health of one feed.
#[derive(Debug, Default)]
pub(crate) struct Health {
    /// The number of ticks since the connection was established, or `None` if disconnected.
    connected: Option<u32>,
    /// The latest error and the ticks since the first error. Cleared once a connection is stable.
    failure: Option<(String, u32)>,
    /// Subscriptions that were requested and have no SUBACK yet.
    unconfirmed: usize,
    /// Subscriptions that the broker rejected.
    refused: usize,
    /// Ticks since the subscriptions were requested.
    subscription_ticks: u32,
    /// Whether the previous subscription request failed. The feed is then stalled until a request
    /// succeeds.
    is_retrying: bool,
    /// Ticks since a message was last stored or quarantined, while other messages are pending.
    store_ticks: Option<u32>,
}

impl Health {
    pub(crate) const fn connected(&mut self) {
        self.connected = Some(0);
    }

    pub(crate) fn disconnected(&mut self, error: String) {
        self.connected = None;
        self.failure = Some((error, self.failure.as_ref().map_or(0, |(_, ticks)| *ticks)));
    }

    pub(crate) const fn subscribing(&mut self, topics: usize) {
        self.is_retrying = self.refused > 0 || self.needs_subscription();
        (self.unconfirmed, self.refused, self.subscription_ticks) = (topics, 0, 0);
    }

    pub(crate) const fn subscribed(&mut self, is_granted: bool) {
        self.unconfirmed = self.unconfirmed.saturating_sub(1);
        self.refused += if is_granted { 0 } else { 1 };
    }

    /// Returns whether the subscriptions must be requested again.
    pub(crate) const fn needs_subscription(&self) -> bool {
        self.connected.is_some()
            && self.refused + self.unconfirmed > 0
            && self.subscription_ticks >= WAIT_TICKS_MAX
    }

    /// Records that a message was received.
    pub(crate) fn received(&mut self) {
        self.store_ticks.get_or_insert(0);
    }

    /// Records that a message was stored or quarantined.
    pub(crate) fn settled(&mut self, others_wait: bool) {
        self.store_ticks = others_wait.then_some(0);
    }

    /// Advances by one tick and returns the reason if the feed is stalled.
    pub(crate) fn tick(&mut self) -> Option<String> {
        let failure = self.failure.as_mut().map(|(_, ticks)| ticks);
        let counters = [self.connected.as_mut(), failure, self.store_ticks.as_mut()];
        for ticks in counters.into_iter().flatten().chain([&mut self.subscription_ticks]) {
            *ticks = ticks.saturating_add(1);
        }
        if self.connected.is_some_and(|ticks| ticks > 1) {
            self.failure = None;
        }
        if let Some((error, CONNECTION_TICKS_MAX..)) = &self.failure {
            return Some(format!("no connection to the broker: {error}"));
        }
        if self.refused > 0 {
            return Some(format!("the broker refused {} subscription(s)", self.refused));
        }
        if self.unconfirmed > 0 && (self.is_retrying || self.needs_subscription()) {
            return Some("the broker has not confirmed a subscription".to_owned());
        }
        let is_blocked = self.store_ticks.is_some_and(|ticks| ticks >= WAIT_TICKS_MAX);
        is_blocked.then(|| "received messages cannot be stored".to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after(health: &mut Health, ticks: u32) -> Option<String> {
        (0..ticks).map(|_| health.tick()).fold(None, |_, last| last)
    }

    #[test]
    fn flapping_connection_is_a_stall_until_it_is_stable() {
        let mut health = Health::default();
        for _ in 0..CONNECTION_TICKS_MAX {
            health.disconnected("reset".to_owned());
            health.connected();
            health.tick();
        }
        health.disconnected("reset".to_owned());
        assert!(health.tick().unwrap().contains("reset"));
        health.connected();
        assert_eq!(after(&mut health, 2), None);
    }

    #[test]
    fn a_refused_subscription_is_a_stall_until_it_is_granted() {
        let mut health = Health::default();
        health.connected();
        health.subscribing(2);
        health.subscribed(true);
        health.subscribed(false);
        assert!(after(&mut health, WAIT_TICKS_MAX).unwrap().contains("refused 1"));
        assert!(health.needs_subscription());
        health.subscribing(2);
        assert!(health.tick().is_some());
        health.subscribed(true);
        health.subscribed(true);
        assert_eq!(health.tick(), None);
    }

    #[test]
    fn a_message_that_is_not_stored_is_a_stall() {
        let mut health = Health::default();
        health.received();
        assert_eq!(after(&mut health, WAIT_TICKS_MAX - 1), None);
        assert!(health.tick().is_some());
        health.settled(false);
        assert_eq!(after(&mut health, WAIT_TICKS_MAX), None);
    }
}
