//! Token buckets. Each is stored as the time at which it will be full again.

hooks_postgres::statements! {
    /// Takes one attempt from a bucket that has room for `$burst`, and regains one every
    /// `$seconds`. Returns no row if it is empty. All instances use the database's clock.
    pub(crate) TAKE =
        "insert into hooks_relay.rate_limits as bucket (key, full_at)
         values ($key, clock_timestamp() + make_interval(secs => $seconds))
         on conflict (key) do update
         set full_at = greatest(bucket.full_at, clock_timestamp()) + make_interval(secs => $seconds)
         where bucket.full_at
             <= clock_timestamp() + make_interval(secs => ($burst::float8 - 1) * $seconds::float8)
         returning full_at";

    /// The seconds until a bucket has an attempt left. No row if it is full.
    pub(crate) WAIT =
        "select extract(epoch from full_at - clock_timestamp())::float8
             - ($burst::float8 - 1) * $seconds::float8 as wait
         from hooks_relay.rate_limits where key = $key";

    /// Puts one attempt back into a bucket.
    pub(crate) REFUND =
        "update hooks_relay.rate_limits set full_at = full_at - make_interval(secs => $seconds)
         where key = $key";
}
