//! The limits of the all-in-one image. `tests/e2e/one-container` checks them in a real container.

#[test]
fn one_container_derives_its_limits_from_its_memory() {
    const SCRIPT: &str = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../../deploy/all-in-one/body-limits"
    );
    let host = ("proc/meminfo", "MemTotal:       16777216 kB");
    let cases: [(&[(&str, &str)], &str); 7] = [
        (&[], "16MiB 48MiB"),
        (
            &[host, ("sys/fs/cgroup/memory.max", "134217728")],
            "4MiB 48MiB",
        ),
        (
            &[host, ("sys/fs/cgroup/memory.max", "536870912")],
            "16MiB 48MiB",
        ),
        (
            &[host, ("sys/fs/cgroup/memory.max", "max")],
            "677MiB 256MiB",
        ),
        (
            &[("proc/meminfo", "MemTotal:        1048576 kB")],
            "37MiB 112MiB",
        ),
        (
            &[
                host,
                ("proc/self/cgroup", "0::/pod/hooks"),
                ("sys/fs/cgroup/pod/hooks/memory.max", "max"),
                ("sys/fs/cgroup/pod/memory.max", "1073741824"),
            ],
            "37MiB 112MiB",
        ),
        (
            &[
                host,
                (
                    "sys/fs/cgroup/memory/memory.limit_in_bytes",
                    "9223372036854771712",
                ),
                (
                    "sys/fs/cgroup/memory/memory.stat",
                    "hierarchical_memory_limit 805306368",
                ),
            ],
            "26MiB 80MiB",
        ),
    ];

    for (files, expected) in cases {
        let root = tempfile::tempdir().expect("a folder");
        for (name, text) in files {
            let path = root.path().join(name);
            std::fs::create_dir_all(path.parent().expect("a parent")).expect("a folder");
            std::fs::write(path, format!("{text}\n")).expect("a file");
        }

        let mut script = std::process::Command::new(SCRIPT);
        let output = script.arg(root.path()).output().expect("the script");
        assert_eq!(
            String::from_utf8_lossy(&output.stdout).trim(),
            expected,
            "{files:?}"
        );
    }
}
