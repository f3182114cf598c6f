//! The element tree of a resource map, built from keys such as `performer[RXA-10].actor`.
//!
//! | key | meaning |
//! |---|---|
//! | `code` | one value |
//! | `reasonCode[]` | a list with every value that is found |
//! | `identifier[placer]` | one list item; the label only names it |
//! | `participant[AIP].actor` | an item for each AIP segment; `AIP-3` then refers to that segment |
//! | `performer[RXA-10].actor` | an item for each repetition of a field |
//! | `education[OBX~4].documentType` | an item per group of OBX with equal field 4 |

use schema_hl7::SegmentName;

use crate::rule::{Path, Rule, segment_name};

/// The definition of a value: rules, child elements or both.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Node {
    /// The first rule that yields a value applies. In a list, all rules apply.
    pub(crate) rules: Vec<Rule>,
    pub(crate) elements: Vec<Element>,
}

/// A named element.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Element {
    pub(crate) name: String,
    pub(crate) items: Vec<Item>,
}

/// One entry of an element: a single value, or some items of a list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Item {
    pub(crate) times: Times,
    pub(crate) node: Node,
}

/// The number of times an item is generated.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Times {
    /// A single value, not a list.
    Single,
    /// Once for every value found.
    All,
    /// One list item with a label, as in `identifier[placer]`. The label is not in the output.
    Named(String),
    EachSegment(Path),
    EachRepetition(Path),
    /// Once for each distinct value of a component in the segments with this name.
    EachValue(SegmentName, [usize; 2]),
}

impl Node {
    /// Sets the rules of the node that `key` identifies.
    ///
    /// # Errors
    /// Returns a description of the fault if the key is invalid.
    pub(crate) fn put(&mut self, key: &str, rules: &[Rule]) -> Result<(), String> {
        let mut node = self;
        for part in parts_of(key) {
            let (name, times) = match part.split_once('[') {
                Some((name, label)) => {
                    let label = label.strip_suffix(']').ok_or("a bracket is not closed")?;
                    (name, Times::parse(label)?)
                }
                None => (part, Times::Single),
            };
            let is_name = name.starts_with(|first: char| first.is_ascii_lowercase())
                && name.bytes().all(|byte| byte.is_ascii_alphanumeric());
            if !is_name {
                return Err(format!("`{name}` is not a valid element name"));
            }
            node = node.item(name, times)?;
        }
        node.rules = rules.to_vec();
        Ok(())
    }

    fn item(&mut self, name: &str, times: Times) -> Result<&mut Self, String> {
        let at = self.elements.iter().position(|element| element.name == name);
        let at = at.unwrap_or_else(|| {
            self.elements.push(Element { name: name.to_owned(), items: Vec::new() });
            self.elements.len() - 1
        });
        let items = &mut self.elements[at].items;
        let is_single = times == Times::Single;
        if items.iter().any(|item| (item.times == Times::Single) != is_single) {
            return Err(format!("`{name}` is used both as a list and as a single value"));
        }
        let at = items.iter().position(|item| item.times == times).unwrap_or_else(|| {
            items.push(Item { times, node: Self::default() });
            items.len() - 1
        });
        Ok(&mut items[at].node)
    }

    /// Visits every rule in this subtree.
    pub(crate) fn each_rule<'n>(&'n self, look: &mut dyn FnMut(&'n Rule)) {
        self.rules.iter().for_each(&mut *look);
        for item in self.elements.iter().flat_map(|element| &element.items) {
            item.node.each_rule(look);
        }
    }
}

impl Times {
    fn parse(label: &str) -> Result<Self, String> {
        if label.is_empty() {
            return Ok(Self::All);
        }
        if !label.starts_with(|first: char| first.is_ascii_uppercase()) {
            return Ok(Self::Named(label.to_owned()));
        }
        if let Some((segment, field)) = label.split_once('~') {
            let wrong =
                || format!("`{label}` is invalid; expected a segment and field such as OBX~4");
            let segment = segment_name(segment).ok_or_else(wrong)?;
            let path = Path::parse(&format!("{segment}-{field}")).map_err(|_| wrong())?;
            return Ok(Self::EachValue(segment, [path.field, path.component.max(1)]));
        }
        let path = Path::parse(label)?;
        Ok(if path.field == 0 { Self::EachSegment(path) } else { Self::EachRepetition(path) })
    }
}

/// Splits a key at the dots that are outside brackets.
fn parts_of(key: &str) -> Vec<&str> {
    let (mut parts, mut depth, mut start) = (Vec::new(), 0_usize, 0);
    for (at, letter) in key.char_indices() {
        match letter {
            '[' => depth += 1,
            ']' => depth = depth.saturating_sub(1),
            '.' if depth == 0 => {
                parts.push(&key[start..at]);
                start = at + 1;
            }
            _ => {}
        }
    }
    parts.push(&key[start..]);
    parts
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_with_a_common_prefix_share_an_item() {
        let mut node = Node::default();
        for key in ["a[RXA-10.1].b", "a[RXA-10.1].c", "a[x]", "d.e", "d.f[]"] {
            node.put(key, &[]).unwrap();
        }
        assert_eq!(node.elements.len(), 2);
        let a = &node.elements[0];
        assert_eq!(a.items.len(), 2);
        assert_eq!(a.items[0].node.elements.len(), 2);
        assert_eq!(node.elements[1].items[0].node.elements[1].items[0].times, Times::All);
    }

    #[test]
    fn invalid_keys_are_rejected() {
        for key in ["", "a..b", "A", "a[x", "a[OB~1]", "a[OBX-0]", "a b"] {
            assert!(Node::default().put(key, &[]).is_err(), "{key}");
        }
        let mut node = Node::default();
        node.put("a.b", &[]).unwrap();
        assert!(node.put("a[x].b", &[]).is_err());
    }
}
