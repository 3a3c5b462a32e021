//! The one-line syntax of a schedule's entries: a name, and one word for each argument.

use std::fmt::Display;
use std::str::FromStr;

use quorate_engine::NodeId;

/// An argument of an action.
pub trait Word: Display + Sized {
    fn parse(word: &str) -> Option<Self>;

    fn to_word(&self) -> String {
        self.to_string()
    }
}

impl Word for u32 {
    fn parse(word: &str) -> Option<u32> {
        number(word)
    }
}

impl Word for NodeId {
    fn parse(word: &str) -> Option<NodeId> {
        number(word.strip_prefix('n')?).map(NodeId)
    }
}

/// Parses decimal digits. Unlike [`str::parse`], it accepts no sign.
pub(super) fn number<T: FromStr>(digits: &str) -> Option<T> {
    digits.parse().ok().filter(|_| digits.bytes().all(|byte| byte.is_ascii_digit()))
}

/// Implements `Display` and `from_words` for an enum of actions, from one table. The arms before
/// `table:` print irregular variants, which the caller has to parse itself.
macro_rules! action_syntax {
    (
        $type:ident; $(print $irregular:pat => $text:expr,)*
        table: $($name:literal => $variant:ident $(($($argument:ident),+))?,)+
    ) => {
        impl std::fmt::Display for $type {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str(&match self {
                    $($irregular => $text,)*
                    $($type::$variant $(($($argument),+))? => {
                        [$name.to_owned() $($(, $argument.to_word())+)?].join(" ")
                    })+
                })
            }
        }

        impl $type {
            pub(super) fn from_words(words: &[&str]) -> Option<$type> {
                match words {
                    $([$name $($(, $argument)+)?] => {
                        Some($type::$variant $(($(Word::parse($argument)?),+))?)
                    })+
                    _ => None,
                }
            }
        }
    };
}

/// Implements `Serialize` and `Deserialize` through `Display` and a function that parses a text
/// with an [`Error`](quorate_base::Error). Without one it uses `FromStr`.
macro_rules! serde_as_string {
    ($type:ident) => {
        serde_as_string!($type, |text: &str| {
            text.parse::<$type>().map_err(|error| quorate_base::Error::new(error.to_string()))
        });
    };
    ($type:ident, $parse:expr) => {
        impl serde::Serialize for $type {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.collect_str(self)
            }
        }

        impl<'de> serde::Deserialize<'de> for $type {
            fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                let text = String::deserialize(deserializer)?;
                ($parse)(&text).map_err(quorate_engine::document::refusal)
            }
        }
    };
}

/// Defines an enum whose variants are each written as one word.
#[doc(hidden)]
#[macro_export]
macro_rules! named_enum {
    (
        $(#[$meta:meta])* $visibility:vis enum $type:ident {
            $($(#[$doc:meta])* $variant:ident => $name:literal,)+
        }
    ) => {
        $(#[$meta])*
        $visibility enum $type {
            $($(#[$doc])* $variant,)+
        }

        impl $type {
            /// All variants, in the order of their definition.
            $visibility const ALL: [$type; [$($name),+].len()] = [$($type::$variant),+];

            /// The name in scenarios and schedules.
            #[doc(hidden)]
            $visibility const fn name(self) -> &'static str {
                match self {
                    $($type::$variant => $name,)+
                }
            }
        }

        impl std::fmt::Display for $type {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str(self.name())
            }
        }

        impl $crate::schedule::syntax::Word for $type {
            fn parse(word: &str) -> Option<$type> {
                $type::ALL.into_iter().find(|variant| variant.name() == word)
            }
        }
    };
}

pub(super) use action_syntax;
pub use named_enum;
pub(super) use serde_as_string;
