//! One of several equal parts of a list of work.

use std::str::FromStr;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Shard {
    /// It counts from 1.
    number: usize,
    count: usize,
}

impl FromStr for Shard {
    type Err = String;

    /// Reads `2/3` as the second of three parts.
    fn from_str(text: &str) -> Result<Shard, String> {
        let shard = text.split_once('/').and_then(|(number, count)| {
            Some(Shard { number: number.parse().ok()?, count: count.parse().ok()? })
        });
        let shard = shard.filter(|it| (1..=it.count).contains(&it.number));
        shard.ok_or_else(|| "write '2/3' for the second of three parts".to_owned())
    }
}

impl Shard {
    /// Says for each item of a list in turn whether it is in this part.
    pub(crate) fn selector(self) -> impl FnMut() -> bool {
        let mut owners = (1..=self.count).cycle();
        move || owners.next() == Some(self.number)
    }

    pub(crate) fn file_name(self) -> String {
        format!("{}-of-{}", self.number, self.count)
    }
}
