//! MQTT topic filters in which one level can be `{device}`.

/// A topic filter and the level that contains the device ID.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Topic {
    filter: String,
    device_level: Option<usize>,
}

/// The error for an invalid topic filter.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "{0:?} is not a valid topic: expected levels separated by slashes, such as \
     ward/+/{{device}}/obs"
)]
pub struct TopicError(String);

impl std::str::FromStr for Topic {
    type Err = TopicError;

    fn from_str(text: &str) -> Result<Self, TopicError> {
        let levels: Vec<&str> = text.split('/').collect();
        let last = levels.len() - 1;
        let is_level = |(index, level): (usize, &&str)| match *level {
            "+" | "{device}" => true,
            "#" => index == last,
            level => !level.contains(['+', '#', '{', '}', '\0']),
        };
        let devices = levels.iter().filter(|level| **level == "{device}").count();
        if text.is_empty() || devices > 1 || !levels.iter().enumerate().all(is_level) {
            return Err(TopicError(text.to_owned()));
        }
        let device_level = levels.iter().position(|level| *level == "{device}");
        Ok(Self { filter: text.replace("{device}", "+"), device_level })
    }
}

impl Topic {
    /// Returns the filter to send to the broker.
    #[must_use]
    pub fn filter(&self) -> &str {
        &self.filter
    }

    /// Matches a topic against the filter. Returns `None` if it does not match, and otherwise the
    /// device ID in the topic, if any.
    #[must_use]
    pub fn device<'a>(&self, topic: &'a str) -> Option<Option<&'a str>> {
        let (mut levels, mut device) = (topic.split('/'), None);
        for (index, wanted) in self.filter.split('/').enumerate() {
            if wanted == "#" {
                return Some(device);
            }
            let level = levels.next()?;
            if wanted != "+" && wanted != level {
                return None;
            }
            if Some(index) == self.device_level {
                device = Some(level).filter(|level| !level.is_empty());
            }
        }
        levels.next().is_none().then_some(device)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn device_id_is_extracted_from_the_topic() {
        let topic: Topic = "ohg/+/{device}/obs".parse().unwrap();
        assert_eq!(topic.filter(), "ohg/+/+/obs");
        assert_eq!(topic.device("ohg/ward1/mon-1/obs"), Some(Some("mon-1")));
        assert_eq!(topic.device("ohg/ward1/mon-1/state"), None);
        assert_eq!(topic.device("ohg/ward1/mon-1/obs/x"), None);
        let all: Topic = "ohg/#".parse().unwrap();
        assert_eq!((all.device("ohg/a/b"), all.device("x")), (Some(None), None));
        for wrong in ["", "a/#/b", "a/b+", "{device}/{device}", "a/{ward}"] {
            assert!(wrong.parse::<Topic>().is_err(), "{wrong}");
        }
    }
}
