//! etcd's ranges of keys.

use quorate_history::Data;

/// Whether `key` is in the range from `first` to `end` (exclusive). Without an end the range is the
/// single key `first`, and the end `\0` means all keys from `first` on.
pub(crate) fn in_range(first: &Data, end: Option<&Data>, key: &Data) -> bool {
    match end.map(|end| &end[..]) {
        None | Some([]) => key == first,
        Some([0]) => key >= first,
        Some(end) => key >= first && &key[..] < end,
    }
}
