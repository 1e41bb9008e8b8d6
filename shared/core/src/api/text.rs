//! Macros for types that JSON and PostgreSQL both represent as text.

/// Implements `FromSql` and `ToSql` as `text`, for a type with `FromStr` and `as_str`.
#[macro_export]
macro_rules! sql_text {
    ($name:ident) => {
        const _: () = {
            use $crate::api::text::sql::{FromSql, IsNull, ToSql, Type, to_sql_checked};
            type Error = Box<dyn std::error::Error + Sync + Send>;

            impl<'a> FromSql<'a> for $name {
                fn from_sql(kind: &Type, raw: &'a [u8]) -> Result<Self, Error> {
                    Ok(<&str>::from_sql(kind, raw)?.parse()?)
                }

                fn accepts(kind: &Type) -> bool {
                    <&str as FromSql>::accepts(kind)
                }
            }

            impl ToSql for $name {
                fn to_sql(
                    &self,
                    kind: &Type,
                    out: &mut $crate::api::text::BytesMut,
                ) -> Result<IsNull, Error> {
                    self.as_str().to_sql(kind, out)
                }

                fn accepts(kind: &Type) -> bool {
                    <&str as ToSql>::accepts(kind)
                }

                to_sql_checked!();
            }
        };
    };
}

/// Defines an enum whose variants have one spelling in JSON, OpenAPI, SQL and on the command line.
#[macro_export]
macro_rules! text_enum {
    (
        $(#[$($enum_attribute:tt)*])*
        $name:ident { $($(#[$($variant_attribute:tt)*])* $variant:ident = $text:tt,)+ }
    ) => {
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[derive(serde::Serialize, utoipa::ToSchema)]
        $(#[$($enum_attribute)*])*
        pub enum $name {
            $($(#[$($variant_attribute)*])* #[serde(rename = $text)] $variant,)+
        }

        impl $name {
            /// All variants, in the order of their definition.
            pub const ALL: [Self; [$($text),+].len()] = [$(Self::$variant),+];

            /// The spelling in JSON and in the database.
            pub const fn as_str(self) -> &'static str {
                match self {
                    $(Self::$variant => $text,)+
                }
            }
        }

        impl std::fmt::Display for $name {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.pad(self.as_str())
            }
        }

        impl From<$name> for &'static str {
            fn from(value: $name) -> Self {
                value.as_str()
            }
        }

        impl std::str::FromStr for $name {
            type Err = $crate::FieldError;

            fn from_str(text: &str) -> Result<Self, Self::Err> {
                match text {
                    $($text => Ok(Self::$variant),)+
                    _ => Err($crate::api::text::expected(&[$($text),+])),
                }
            }
        }

        impl<'de> serde::Deserialize<'de> for $name {
            fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                String::deserialize(deserializer)?.parse().map_err(serde::de::Error::custom)
            }
        }

        $crate::sql_text!($name);
    };
}

// Re-exported for the macros, so that crates which use the macros need not depend on these crates.
#[doc(hidden)]
pub use {bytes::BytesMut, hooks_input::expected, postgres_types as sql};
