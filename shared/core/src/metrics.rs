//! Declares metrics, from which their reference is generated.

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::Histogram;
use std::hash::Hash;

// For the macro.
#[doc(hidden)]
pub use hooks_telemetry::metrics::Metrics;

/// Defines a struct of metrics. Each is registered under the name of its field, with the help text
/// before it. A metric starts with `Default`, or with the value after `=`. Put `#[unstable]` before
/// the help text unless a dashboard, an alert rule or a guide names the metric.
///
/// Also defines the test that keeps these metrics current in `docs/reference/metrics.md`.
#[macro_export]
macro_rules! metrics {
    (@new) => { Default::default() };
    (@new $new:expr) => { $new };
    (
        $(#[$about:meta])*
        $name:ident in $prefix:literal {
            $($(#[$mark:ident])? $help:literal $field:ident: $kind:ty $(= $new:expr)?;)*
        }
    ) => {
        $(#[$about])*
        #[derive(Debug, Clone)]
        pub struct $name { $(#[doc = $help] pub $field: $kind,)* }

        impl $name {
            /// Creates the metrics and adds them to those of the process.
            pub fn register(metrics: &$crate::metrics::Metrics) -> Self {
                let new = Self { $($field: $crate::metrics!(@new $($new)?),)* };
                let mut registry = metrics.lock();
                let registry = registry.sub_registry_with_prefix($prefix);
                $(registry.register(stringify!($field), $help, new.$field.clone());)*
                new
            }
        }

        #[test]
        fn metrics_reference_is_current() {
            use hooks_testkit::generated::{assert_section_current, metrics_table};

            let registry = $crate::metrics::Metrics::default();
            let metrics = $name::register(&registry);
            $($crate::metrics::AddSample::add_sample(&metrics.$field);)*

            let mut text = String::new();
            prometheus_client::encoding::text::encode(&mut text, &registry.lock())
                .expect("encode metrics");
            let is_stable = [$(stringify!($($mark)?) != "unstable"),*];
            assert_section_current("metrics.md", $prefix, &metrics_table(&text, &is_stable));
        }
    };
}

/// Only for the test that [`metrics!`] defines. A metric's labels appear in the output only once
/// the metric has a sample, so the test adds one.
pub trait AddSample {
    /// Adds a sample if the metric starts without one.
    fn add_sample(&self) {}
}

impl<N, A> AddSample for Counter<N, A> {}
impl<N, A> AddSample for Gauge<N, A> {}
impl AddSample for Histogram {}
impl<L: Default + Clone + Hash + Eq, M> AddSample for Family<L, M> {
    fn add_sample(&self) {
        drop(self.get_or_create(&L::default()));
    }
}
