//! Every environment variable that a program reads. `environment.rs` compares this list with the
//! code.

/// Variables that share one row of the reference.
pub struct Variable {
    pub names: &'static [&'static str],
    /// Whether `NAME_FILE` can name a file that contains the value.
    pub has_file_form: bool,
    pub read_by: &'static str,
    pub default: &'static str,
    pub meaning: &'static str,
}

impl Variable {
    /// The names, each followed by its `_FILE` form if it has one.
    pub fn all_names(&self) -> Vec<String> {
        let suffixes: &[&str] = if self.has_file_form {
            &["", "_FILE"]
        } else {
            &[""]
        };
        self.names
            .iter()
            .flat_map(|name| suffixes.iter().map(move |end| format!("{name}{end}")))
            .collect()
    }
}

const PLAIN: Variable = Variable {
    names: &[],
    has_file_form: false,
    read_by: "all",
    default: "",
    meaning: "",
};
const TRACING: Variable = Variable {
    read_by: "ingest, push-worker",
    ..PLAIN
};

/// The sections of the reference, each with its title.
pub const GROUPS: &[(&str, &[Variable])] = &[
    ("Database", DATABASE),
    ("Secrets and setup", SECRETS),
    ("Services and logs", SERVICES),
    ("hooksctl", HOOKSCTL),
    ("Proxies and certificates", NETWORK),
    ("Traces", TRACES),
    ("Set by `hooksctl dev` and Compose", DEVELOPMENT),
];

const DATABASE: &[Variable] = &[
    Variable {
        names: &["HOOKS_DATABASE_URL"],
        meaning: "The database, such as `postgres://user:password@host:5432/hooks`. A service \
            prefers its own variable, then `database_url` in `hooks.yaml`. If it is set, \
            `hooksctl dev` uses this database and starts no PostgreSQL.",
        ..PLAIN
    },
    Variable {
        names: &[
            "HOOKS_INGEST_DATABASE_URL",
            "HOOKS_SUBSCRIBE_DATABASE_URL",
            "HOOKS_PUSH_WORKER_DATABASE_URL",
            "HOOKS_INSPECTOR_DATABASE_URL",
        ],
        read_by: "that service",
        default: "`database_url`, then `HOOKS_DATABASE_URL`",
        meaning: "The database, with the service's own role.",
        ..PLAIN
    },
    Variable {
        names: &[
            "HOOKS_SUBSCRIBE_READ_DATABASE_URL",
            "HOOKS_INSPECTOR_READ_DATABASE_URL",
        ],
        read_by: "that service",
        default: "`read_database_url`",
        meaning: "A streaming standby from which the service reads stored events.",
        ..PLAIN
    },
    Variable {
        names: &["HOOKS_MAINTENANCE_DATABASE_URL"],
        read_by: "push-worker",
        default: "the push-worker's database URL",
        meaning: "The database, with a role that may create and drop partitions. It must bypass a \
            transaction pooler. In production, set it only for the maintenance job (`--maintain`).",
        ..PLAIN
    },
];

const SECRETS: &[Variable] = &[
    Variable {
        names: &["HOOKS_SECRET_KEYS"],
        has_file_form: true,
        read_by: "ingest, push-worker, inspector, hooksctl",
        meaning: "The keys that encrypt secrets in the database: `id:base64` pairs, separated by \
            commas, newest first. Create one with `echo k1:$(openssl rand -base64 32)`. Instead of \
            a pair, you can use 32 or more random characters without spaces, commas and colons. \
            The push-worker does not start without a key. See [Rotate \
            secrets](../operate/team.md#rotate-secrets).",
        ..PLAIN
    },
    Variable {
        names: &["HOOKS_ACCEPT_NEW_KEY"],
        read_by: "ingest, push-worker, inspector",
        default: "`false`",
        meaning: "With `true`, a service becomes ready although its keys decrypt none of the stored \
            secrets. Use it only \
            [if the key is lost](../operate/team.md#if-the-key-is-wrong-or-lost).",
        ..PLAIN
    },
    Variable {
        names: &["HOOKS_BOOTSTRAP_TOKEN"],
        has_file_form: true,
        read_by: "`hooksctl migrate`",
        meaning: "The first administrator's token, at least 20 characters. `migrate` stores its \
            hash.",
        ..PLAIN
    },
    Variable {
        names: &[
            "HOOKS_INGEST_PASSWORD",
            "HOOKS_SUBSCRIBE_PASSWORD",
            "HOOKS_PUSH_WORKER_PASSWORD",
            "HOOKS_INSPECTOR_PASSWORD",
            "HOOKS_MAINTENANCE_PASSWORD",
            "HOOKS_REPORTS_PASSWORD",
        ],
        has_file_form: true,
        read_by: "`hooksctl migrate`",
        default: "the role keeps its password",
        meaning: "The password that `migrate` sets for that database role.",
    },
    Variable {
        names: &["HOOKS_ROLE_PREFIX"],
        read_by: "`hooksctl migrate`, `hooksctl dev`",
        default: "the database's prefix, else `hooks`",
        meaning: "The prefix of the database roles. Each installation on a server needs its own.",
        ..PLAIN
    },
    Variable {
        names: &["HOOKS_ENVIRONMENT"],
        meaning: "With `production`, the services and `migrate` refuse to start while a variable \
            contains a public default secret. Sign-in links do not work. With `development`, \
            ingest logs every duplicate, and `hooksctl` in Compose needs no token.",
        ..PLAIN
    },
];

const SERVICES: &[Variable] = &[
    Variable {
        names: &["HOOKS_CONFIG"],
        default: "`hooks.yaml`",
        meaning: "The [configuration file](configuration.md).",
        ..PLAIN
    },
    Variable {
        names: &["HOOKS_LISTEN"],
        read_by: "services",
        default: "[by service](commands.md#services)",
        meaning: "The address and port to listen on.",
        ..PLAIN
    },
    Variable {
        names: &["HOOKS_ADMIN_LISTEN"],
        read_by: "services",
        default: "[by service](commands.md#services)",
        meaning: "The address and port of `/healthz`, `/readyz` and `/metrics`.",
        ..PLAIN
    },
    Variable {
        names: &["HOOKS_LOG_LEVEL"],
        default: "`info`; hooksctl: `warn`",
        meaning: "`off`, `error`, `warn`, `info`, `debug` or `trace`. hooks itself never logs \
            bodies, signatures, tokens or passwords. Libraries log only warnings, unless you name \
            one: `debug,tokio_postgres=debug`. **At `debug` or `trace`, a library can log all of \
            these in clear text.**",
        ..PLAIN
    },
    Variable {
        names: &["HOOKS_LOG_FORMAT"],
        default: "`text`",
        meaning: "`json` writes each record as a JSON object. Logs go to standard error, one line \
            per record.",
        ..PLAIN
    },
    Variable {
        names: &["HOOKS_MAX_BODY_SIZE"],
        read_by: "ingest",
        default: "`ingest.byte_budget`; in the all-in-one image, what its memory allows",
        meaning: "The largest request body of any source, at least `1MiB`. It lowers a higher \
            `body_size_limit`, which `hooksctl doctor` reports. A value above \
            `ingest.byte_budget` has the effect of that budget.",
        ..PLAIN
    },
    Variable {
        names: &[
            "HOOKS_ALLOW_DESTINATIONS",
            "HOOKS_HEARTBEAT_URL",
            "HOOKS_RETENTION",
        ],
        read_by: "the all-in-one image",
        meaning: "Three [settings of its built-in `hooks.yaml`](../operate/production.md#variables). \
            Elsewhere, they have no effect unless your file refers to them.",
        ..PLAIN
    },
];

const HOOKSCTL: &[Variable] = &[
    Variable {
        names: &["HOOKS_SERVER", "HOOKS_INGEST", "HOOKS_INSPECTOR"],
        read_by: "hooksctl",
        default: "[on localhost](commands.md#global-options-and-exit-codes)",
        meaning: "The URLs of subscribe, ingest and the inspector.",
        ..PLAIN
    },
    Variable {
        names: &["HOOKS_PROFILE"],
        read_by: "hooksctl",
        default: "the current profile",
        meaning: "The relay to use, as `login` has saved it.",
        ..PLAIN
    },
    Variable {
        names: &["HOOKS_TOKEN"],
        read_by: "hooksctl",
        default: "[a saved token](commands.md#how-hooksctl-finds-the-relay-and-its-token)",
        meaning: "The bearer token.",
        ..PLAIN
    },
    Variable {
        names: &["HOOKS_SOURCE_TOKENS"],
        read_by: "`hooksctl tail`",
        meaning: "Tokens for sources that other deployments serve: `stripe=hk_…,adyen=hk_…`.",
        ..PLAIN
    },
    Variable {
        names: &["HOOKS_PG_BINDIR"],
        read_by: "`hooksctl dev`",
        default: "the newest installed PostgreSQL",
        meaning: "The folder with PostgreSQL's programs.",
        ..PLAIN
    },
    Variable {
        names: &["XDG_CONFIG_HOME"],
        read_by: "hooksctl",
        default: "`~/.config`; on Windows, `%LOCALAPPDATA%`",
        meaning: "`login` saves addresses and tokens in `hooks/profiles.json` in this folder.",
        ..PLAIN
    },
    Variable {
        names: &["XDG_STATE_HOME"],
        read_by: "`hooksctl forward`",
        default: "`~/.local/state`; on Windows, `%LOCALAPPDATA%`",
        meaning: "`forward` saves its positions in `hooks` in this folder.",
        ..PLAIN
    },
    Variable {
        names: &["XDG_CACHE_HOME"],
        read_by: "`hooksctl dev`",
        default: "`~/.cache`",
        meaning: "`dev` downloads PostgreSQL to `hooks/postgresql` in this folder.",
        ..PLAIN
    },
    Variable {
        names: &["HOME", "PATH", "TMPDIR"],
        read_by: "hooksctl",
        meaning: "The home folder, where `dev` looks for programs, and where it puts temporary \
            files.",
        ..PLAIN
    },
    Variable {
        names: &["NO_COLOR"],
        read_by: "hooksctl",
        meaning: "Any value except an empty one disables colours.",
        ..PLAIN
    },
    Variable {
        names: &["TERM", "LC_ALL", "LC_CTYPE", "LANG"],
        read_by: "hooksctl",
        meaning: "With `TERM=dumb`, or a locale that is not UTF-8, words replace signs such as ✓. \
            `TERM=dumb` also disables colours.",
        ..PLAIN
    },
    Variable {
        names: &["WT_SESSION", "TERM_PROGRAM"],
        read_by: "hooksctl",
        meaning: "On Windows, these replace the locale: signs appear only on a terminal that sets \
            one of them.",
        ..PLAIN
    },
];

const NETWORK: &[Variable] = &[
    Variable {
        names: &["HTTP_PROXY", "HTTPS_PROXY", "ALL_PROXY", "NO_PROXY"],
        read_by: "ingest, push-worker, hooksctl",
        meaning: "A proxy for ingest's requests to providers, for traces, and for hooksctl's \
            requests to a relay on another machine. **Deliveries ignore these variables**: set \
            `push.proxy` in `hooks.yaml`.",
        ..PLAIN
    },
    Variable {
        names: &["SSL_CERT_FILE", "SSL_CERT_DIR"],
        default: "the system's certificates",
        meaning: "A PEM file, or a folder of them, with the certificate authorities to trust \
            instead of the system's.",
        ..PLAIN
    },
];

const TRACES: &[Variable] = &[
    Variable {
        names: &[
            "OTEL_EXPORTER_OTLP_ENDPOINT",
            "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT",
        ],
        default: "no traces",
        meaning: "The collector, such as `http://collector:4318`. The second variable is the \
            complete URL, with `/v1/traces`, and takes precedence.",
        ..TRACING
    },
    Variable {
        names: &[
            "OTEL_EXPORTER_OTLP_PROTOCOL",
            "OTEL_EXPORTER_OTLP_TRACES_PROTOCOL",
        ],
        default: "`http/protobuf`",
        meaning: "No other protocol is supported. The second variable takes precedence.",
        ..TRACING
    },
    Variable {
        names: &[
            "OTEL_EXPORTER_OTLP_HEADERS",
            "OTEL_EXPORTER_OTLP_TRACES_HEADERS",
        ],
        meaning: "Headers for the collector, such as credentials: `name=value,name=value`.",
        ..TRACING
    },
    Variable {
        names: &[
            "OTEL_EXPORTER_OTLP_TIMEOUT",
            "OTEL_EXPORTER_OTLP_TRACES_TIMEOUT",
        ],
        default: "`10000`",
        meaning: "The time limit of an export, in milliseconds. A request never takes more than 10 \
            seconds.",
        ..TRACING
    },
    Variable {
        names: &["OTEL_SERVICE_NAME"],
        default: "the program's name",
        meaning: "The service name of the spans.",
        ..TRACING
    },
    Variable {
        names: &["OTEL_RESOURCE_ATTRIBUTES"],
        meaning: "More attributes of the resource: `name=value,name=value`.",
        ..TRACING
    },
    Variable {
        names: &[
            "OTEL_BSP_SCHEDULE_DELAY",
            "OTEL_BSP_MAX_QUEUE_SIZE",
            "OTEL_BSP_MAX_EXPORT_BATCH_SIZE",
        ],
        default: "`5000`, `2048`, `512`",
        meaning: "The milliseconds between exports, the spans that may wait, and the spans per \
            export.",
        ..TRACING
    },
    Variable {
        names: &["OTEL_SDK_DISABLED", "OTEL_TRACES_EXPORTER"],
        meaning: "`OTEL_SDK_DISABLED=true` or `OTEL_TRACES_EXPORTER=none` disables traces.",
        ..TRACING
    },
];

const DEVELOPMENT: &[Variable] = &[
    Variable {
        names: &["HOOKS_DEV_FOLDER"],
        read_by: "all but subscribe",
        meaning: "The folder that holds sign-in links. It marks a development relay. Do not set \
            this variable or the following ones yourself.",
        ..PLAIN
    },
    Variable {
        names: &["HOOKS_DEV_INGEST_URL", "HOOKS_DEV_INSPECTOR_URL"],
        read_by: "hooksctl; the first also the inspector",
        meaning: "The addresses of the services as your machine reaches them, for links and \
            examples.",
        ..PLAIN
    },
    Variable {
        names: &["HOOKS_DEV_SUBSCRIBE_URL"],
        read_by: "inspector",
        meaning: "The address of subscribe as your machine reaches it, for `hooksctl login`.",
        ..PLAIN
    },
    Variable {
        names: &["HOOKS_COMMAND"],
        read_by: "hooksctl",
        meaning: "What hints print in place of `hooksctl`. A launcher that runs the program sets it.",
        ..PLAIN
    },
    Variable {
        names: &["HOOKS_COMPOSE_BIND"],
        read_by: "all but subscribe",
        meaning: "The address on which Compose publishes the ports. Sign-in links work only if it \
            is a loopback address.",
        ..PLAIN
    },
];
