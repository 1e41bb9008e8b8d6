//! Checks that the Kubernetes objects refer to each other correctly, as Helm renders them. Starts
//! no stack.

use crate::report::say;
use crate::stack::repository;
use serde::Deserialize as _;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use tokio::process::Command;

/// Values that turn on everything, and that differ from the defaults which the policies name.
const OTHER_VALUES: &str = "database.port=6432,database.caSecret.name=authority,\
    providerSecret=hooks-providers,pushWorker.autoscaling.enabled=true,\
    networkPolicy.ingressControllerNamespace=edge,serviceAccount.create=true,\
    networkPolicy.proxies[0].ipBlock.cidr=10.0.0.0/24,\
    networkPolicy.resolvers[0].ipBlock.cidr=10.0.1.0/24,\
    networkPolicy.databases[0].ipBlock.cidr=10.0.2.0/24";
/// The Secret that the guide creates.
const SECRET: &str = "hooks";
/// The services that accept requests from outside.
const PUBLIC: [&str; 3] = ["ingest", "inspector", "subscribe"];

/// The Deployment that opens no port, and that an eviction may stop at any time.
const MAINTENANCE: &str = "maintenance";

/// Whom the policies should name.
struct Peers {
    proxies: &'static str,
    resolvers: &'static str,
    /// With the port.
    database: &'static str,
}

const USUAL_PEERS: Peers = Peers {
    proxies: "traefik",
    resolvers: "anybody",
    database: "anybody:5432",
};
const OTHER_PEERS: Peers = Peers {
    proxies: "edge+10.0.0.0/24",
    resolvers: "10.0.1.0/24",
    database: "10.0.2.0/24:6432",
};

/// Checks selectors, ports, keys, mounts, policies and security contexts of the chart.
pub async fn kubernetes_objects_are_consistent() {
    helm("lint --strict", &[]).await.expect("a clean chart");

    let usual = render(&[]).await;
    say(format_args!("{} objects", usual.0.len()));
    check(&usual, &USUAL_PEERS);
    check(&render(&[OTHER_VALUES]).await, &OTHER_PEERS);

    // A generated secret would differ each time.
    assert_eq!(usual.0, render(&[]).await.0);
    assert_eq!(usual.by_kind("Secret").count(), 0);

    migration_is_renamed_only_with_its_pod(&usual).await;
    changed_configuration_rolls_every_deployment(&usual).await;
    extra_variable_replaces_the_database_url().await;
    pods_can_be_adapted().await;
    wrong_values_are_named().await;
}

fn check(objects: &Objects, peers: &Peers) {
    for object in &objects.0 {
        assert_eq!(object["metadata"]["namespace"], "relay", "{object}");
    }
    for workload in objects.workloads() {
        assert_restricted(workload);
        probes_and_selectors_fit(workload);
        files_are_mounted(objects, workload);
        only_own_credentials_are_mounted(workload);
    }
    services_ingresses_and_autoscalers_have_targets(objects);
    policies_allow_what_is_needed_and_no_more(objects, peers);
}

/// Runs Helm on the chart, with the example's values and with `--set` for each of `values`. Returns
/// its output, or its errors.
async fn helm(command: &str, values: &[&str]) -> Result<String, String> {
    let script = format!(
        r#"$(.ci/tools)/helm {command} deploy/helm -f deploy/helm/examples/values.yaml "$@""#
    );
    let output = Command::new("sh")
        .args(["-c", &script, "sh"])
        .args(values.iter().map(|value| format!("--set={value}")))
        .current_dir(repository())
        .output()
        .await
        .expect("a shell");

    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    if !output.status.success() {
        return Err(text(&output.stdout) + &text(&output.stderr));
    }
    Ok(text(&output.stdout))
}

async fn render(values: &[&str]) -> Objects {
    let yaml = helm("template hooks -n relay", values)
        .await
        .expect("manifests");
    let documents = serde_yaml::Deserializer::from_str(&yaml);
    Objects(
        documents
            .map(|document| Value::deserialize(document).expect("YAML"))
            .collect(),
    )
}

async fn migration_is_renamed_only_with_its_pod(usual: &Objects) {
    let metadata =
        |objects: &Objects| objects.by_kind("Job").next().expect("a Job")["metadata"].clone();
    assert!(metadata(usual)["annotations"]["helm.sh/hook"].is_null());

    for (value, is_renamed) in [
        ("image.tag=next", true),
        ("migrate.resources.limits.memory=1Gi", true),
        ("podLabels.team=a", true),
        ("ingest.replicaCount=3", false),
    ] {
        let changed = metadata(&render(&[value]).await);
        assert_eq!(
            changed["name"] != metadata(usual)["name"],
            is_renamed,
            "{value}"
        );
    }
}

async fn changed_configuration_rolls_every_deployment(usual: &Objects) {
    let changed = render(&["config=retention: 7d"]).await;

    for old in usual.by_kind("Deployment") {
        let new = changed.named("Deployment", &old["metadata"]["name"]);
        assert_ne!(pod(old), pod(new), "{}", component(old));
    }
}

async fn extra_variable_replaces_the_database_url() {
    let name = "HOOKS_INGEST_DATABASE_URL";
    let value = format!("ingest.extraEnv[0].name={name},ingest.extraEnv[0].value=postgres://other");
    let objects = render(&[&value]).await;

    let ingest = objects.named("Deployment", &json!("hooks-ingest"));
    let variables = list(&pod(ingest)["containers"][0]["env"]);
    let urls: Vec<&Value> = variables
        .filter(|variable| variable["name"] == name)
        .collect();
    assert_eq!(urls, [&json!({"name": name, "value": "postgres://other"})]);
}

async fn pods_can_be_adapted() {
    let objects = render(&[
        "securityContext.runAsUser=null,securityContext.runAsGroup=,securityContext.fsGroup=7",
        "serviceAccount.name=existing,preStopSeconds=30",
        "inspector.extraVolumes[0].name=extra,inspector.extraVolumeMounts[0].name=extra",
    ])
    .await;
    assert_eq!(objects.by_kind("ServiceAccount").count(), 0);

    let ingest = pod(objects.named("Deployment", &json!("hooks-ingest")));
    let pause = &ingest["containers"][0]["lifecycle"]["preStop"];
    assert_eq!(pause["exec"]["command"], json!(["sleep", "30"]));
    assert_eq!(ingest["terminationGracePeriodSeconds"], 160);

    let context =
        json!({"runAsNonRoot": true, "fsGroup": 7, "seccompProfile": {"type": "RuntimeDefault"}});
    for workload in objects.workloads() {
        let name = component(workload);
        let pod = pod(workload);
        assert_eq!(pod["securityContext"], context, "{name}");
        assert_eq!(pod["serviceAccountName"], "existing", "{name}");

        for items in [&pod["volumes"], &pod["containers"][0]["volumeMounts"]] {
            let has_extra = list(items).any(|item| item["name"] == "extra");
            assert_eq!(has_extra, name == "inspector", "{name}");
        }
    }
}

async fn wrong_values_are_named() {
    for (value, key) in [
        ("host=", "host"),
        ("host=https://hooks.example.com", "host"),
        ("database.host=", "host"),
        ("database.password=secret", "password"),
        ("ingest.replicas=3", "replicas"),
        ("image.tag=20270101", "tag"),
        ("database.sslMode=verify-ca", "database.caSecret.name"),
        (
            "networkPolicy.ingressControllerNamespace=",
            "networkPolicy.proxies",
        ),
        (
            "networkPolicy.proxies[0].podSelector.app=edge",
            "podSelector",
        ),
        ("fullnameOverride=my.relay", "fullnameOverride"),
    ] {
        let error = helm("template hooks", &[value]).await.expect_err(value);
        assert!(error.contains(key), "{error}");
    }
}

struct Objects(Vec<Value>);

impl Objects {
    fn by_kind(&self, kind: &'static str) -> impl Iterator<Item = &Value> {
        self.0.iter().filter(move |object| object["kind"] == kind)
    }

    /// The objects that create pods.
    fn workloads(&self) -> impl Iterator<Item = &Value> {
        self.0
            .iter()
            .filter(|object| pod_template(object).is_object())
    }

    fn named(&self, kind: &'static str, name: &Value) -> &Value {
        self.by_kind(kind)
            .find(|object| object["metadata"]["name"] == *name)
            .unwrap_or_else(|| panic!("no {kind} has the name {name}"))
    }

    /// The workloads whose pods match a label selector.
    fn selected<'a>(&'a self, selector: &Value) -> Vec<&'a Value> {
        self.workloads()
            .filter(|workload| selects(selector, labels(workload)))
            .collect()
    }
}

fn list(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

fn text(value: &Value) -> &str {
    value
        .as_str()
        .unwrap_or_else(|| panic!("{value} is not a string"))
}

fn pod_template(workload: &Value) -> &Value {
    let owner = workload["spec"].get("jobTemplate").unwrap_or(workload);
    &owner["spec"]["template"]
}

fn pod(workload: &Value) -> &Value {
    &pod_template(workload)["spec"]
}

fn labels(workload: &Value) -> &Value {
    &pod_template(workload)["metadata"]["labels"]
}

fn component(workload: &Value) -> &str {
    text(&labels(workload)["app.kubernetes.io/component"])
}

/// Supports `matchLabels` and the operator `In` of `matchExpressions`. An empty selector matches
/// every pod.
fn selects(selector: &Value, labels: &Value) -> bool {
    let all = selector["matchLabels"].as_object().into_iter().flatten();
    let listed = list(&selector["matchExpressions"]).all(|expression| {
        assert_eq!(expression["operator"], "In", "{expression}");
        list(&expression["values"]).any(|value| labels[text(&expression["key"])] == *value)
    });
    all.into_iter().all(|(key, value)| labels[key] == *value) && listed
}

/// Whether a container of the workload has this port. `port` is a name or a number.
fn has_port(workload: &Value, port: &Value) -> bool {
    list(&pod(workload)["containers"])
        .flat_map(|container| list(&container["ports"]))
        .any(|known| known["name"] == *port || known["containerPort"] == *port)
}

/// Checks the restricted Pod Security Standard. Also requires a read-only root filesystem, no
/// service account token, and a memory limit.
fn assert_restricted(workload: &Value) {
    let name = component(workload);
    let pod = pod(workload);
    let pod_security = &pod["securityContext"];
    assert_eq!(pod_security["runAsNonRoot"], true, "{name}");
    assert_eq!(
        pod_security["seccompProfile"]["type"], "RuntimeDefault",
        "{name}"
    );
    assert_eq!(pod["automountServiceAccountToken"], false, "{name}");

    for container in list(&pod["containers"]) {
        let context = &container["securityContext"];
        assert_eq!(context["allowPrivilegeEscalation"], false, "{name}");
        assert_eq!(context["readOnlyRootFilesystem"], true, "{name}");
        assert_eq!(context["capabilities"], json!({"drop": ["ALL"]}), "{name}");
        assert!(
            container["resources"]["limits"]["memory"].is_string(),
            "{name}: no memory limit"
        );
        assert!(
            container["resources"]["requests"]["cpu"].is_string(),
            "{name}: no CPU request"
        );
        assert!(
            text(&container["image"]).starts_with("registry.example.com/"),
            "{name}: the values do not replace the image"
        );
    }
}

fn probes_and_selectors_fit(workload: &Value) {
    let name = component(workload);
    if workload["kind"] != "Deployment" {
        return;
    }

    assert!(
        selects(&workload["spec"]["selector"], labels(workload)),
        "{name}: does not select its own pods"
    );
    if name == MAINTENANCE {
        return;
    }

    for spread in list(&pod(workload)["topologySpreadConstraints"]) {
        assert!(
            selects(&spread["labelSelector"], labels(workload)),
            "{name}: does not spread its own pods"
        );
    }

    for container in list(&pod(workload)["containers"]) {
        for (probe, path) in [
            ("startupProbe", "/healthz"),
            ("livenessProbe", "/healthz"),
            ("readinessProbe", "/readyz"),
        ] {
            let get = &container[probe]["httpGet"];
            assert_eq!(get["path"], path, "{name} {probe}");
            assert!(
                has_port(workload, &get["port"]),
                "{name}: {probe} uses a missing port"
            );
        }
    }

    let scraped = &workload["spec"]["template"]["metadata"]["annotations"]["prometheus.io/port"];
    let scraped: Value = text(scraped).parse::<u16>().expect("a port").into();
    assert!(
        has_port(workload, &scraped),
        "{name}: prometheus.io/port is a missing port"
    );
}

/// Checks that every file in an environment variable or URL is mounted in the pod, and that the
/// volume's Secret has a documented key for it.
fn files_are_mounted(objects: &Objects, workload: &Value) {
    let name = component(workload);
    let documented = documented_keys();
    let mut files = BTreeSet::new();
    for container in list(&pod(workload)["containers"]) {
        for mount in list(&container["volumeMounts"]) {
            assert_eq!(mount["readOnly"], true, "{name}: {mount}");
            let volume = list(&pod(workload)["volumes"])
                .find(|volume| volume["name"] == mount["name"])
                .unwrap_or_else(|| panic!("{name}: no volume {}", mount["name"]));
            for file in mounted_files(objects, volume, &documented) {
                files.insert(format!("{}/{file}", text(&mount["mountPath"])));
            }
        }

        for variable in list(&container["env"]) {
            let words = text(&variable["value"]).split(['=', '&']);
            for file in words.filter(|word| word.starts_with('/')) {
                assert!(
                    files.contains(file),
                    "{name}: {file} is not among {files:?}"
                );
            }
        }
    }

    assert!(
        files.contains("/etc/hooks/hooks.yaml"),
        "{name}: hooks.yaml is not mounted"
    );
}

fn mounted_files(objects: &Objects, volume: &Value, documented: &BTreeSet<String>) -> Vec<String> {
    if let Some(map) = volume["configMap"]["name"].as_str() {
        let data = objects.named("ConfigMap", &map.into())["data"]
            .as_object()
            .expect("data");
        return data.keys().cloned().collect();
    }

    let is_relays_secret = volume["secret"]["secretName"] == SECRET;
    let mut files = Vec::new();
    for item in list(&volume["secret"]["items"]) {
        let key = text(&item["key"]);
        assert!(
            !is_relays_secret || documented.contains(key),
            "the key {key} is not documented"
        );
        files.push(text(&item["path"]).to_owned());
    }
    files
}

/// The keys of the Secret that the guide tells operators to create.
fn documented_keys() -> BTreeSet<String> {
    let file = repository().join("docs/operate/kubernetes.md");
    let guide = std::fs::read_to_string(file).expect("the guide");

    let (_, rest) = guide.split_once("<<END\n").expect("the command");
    let lines = rest.lines().map_while(|line| line.split_once('='));
    lines.map(|(key, _)| key.to_owned()).collect()
}

/// All credentials are in one Secret. Maintenance can delete everything, so it also has its own user.
fn only_own_credentials_are_mounted(workload: &Value) {
    let name = component(workload);
    let role = name.replace('-', "_");
    let expected = match name {
        "migrate" => {
            let mut keys = documented_keys();
            keys.remove("keys");
            keys
        }
        "reencrypt" => BTreeSet::from(["administrator".to_owned(), "keys".to_owned()]),
        "subscribe" | MAINTENANCE => BTreeSet::from([role]),
        _ => BTreeSet::from([role, "keys".to_owned()]),
    };

    let mut mounted = BTreeSet::new();
    for secret in list(&pod(workload)["volumes"]).map(|volume| &volume["secret"]) {
        if secret["secretName"] == SECRET {
            let items = secret["items"].as_array().expect("only some keys");
            mounted.extend(items.iter().map(|item| text(&item["key"]).to_owned()));
        }
    }
    assert_eq!(mounted, expected, "{name}");

    let container = &pod(workload)["containers"][0];
    assert!(container["envFrom"].is_null(), "{name}");

    let is_maintenance = name == MAINTENANCE;
    assert_eq!(
        container["args"] == json!(["--maintain"]),
        is_maintenance,
        "{name}"
    );
    assert_eq!(
        pod(workload)["securityContext"]["runAsUser"] == 10002,
        is_maintenance,
        "{name}"
    );
}

fn services_ingresses_and_autoscalers_have_targets(objects: &Objects) {
    let mut reachable = BTreeSet::new();
    for service in objects.by_kind("Service") {
        let selector = json!({"matchLabels": service["spec"]["selector"]});
        let [target] = objects.selected(&selector)[..] else {
            panic!("{service}: not exactly one target")
        };
        for port in list(&service["spec"]["ports"]) {
            assert!(has_port(target, &port["targetPort"]), "{service}");
        }
        reachable.insert(component(target));
    }
    assert_eq!(reachable, BTreeSet::from(PUBLIC));

    for budget in objects.by_kind("PodDisruptionBudget") {
        assert_eq!(
            objects.selected(&budget["spec"]["selector"]).len(),
            1,
            "{budget}"
        );
    }
    let deployments = objects
        .by_kind("Deployment")
        .filter(|one| component(one) != MAINTENANCE)
        .count();
    assert_eq!(
        objects.by_kind("PodDisruptionBudget").count(),
        deployments,
        "one budget per deployment"
    );

    for scaler in objects.by_kind("HorizontalPodAutoscaler") {
        let target = objects.named("Deployment", &scaler["spec"]["scaleTargetRef"]["name"]);
        assert!(
            target["spec"]["replicas"].is_null(),
            "only the autoscaler may set replicas"
        );
    }

    let mut paths = BTreeMap::new();
    for path in objects
        .by_kind("Ingress")
        .flat_map(|ingress| list(&ingress["spec"]["rules"]))
        .flat_map(|rule| list(&rule["http"]["paths"]))
    {
        let backend = &path["backend"]["service"];
        let service = objects.named("Service", &backend["name"]);
        assert!(
            list(&service["spec"]["ports"]).any(|port| port["name"] == backend["port"]["name"]),
            "{path}"
        );
        paths.insert(text(&path["path"]), text(&backend["name"]));
    }

    let expected = [
        ("/", "hooks-inspector"),
        ("/ingest", "hooks-ingest"),
        ("/publish", "hooks-ingest"),
        ("/subscribe", "hooks-subscribe"),
    ];
    assert_eq!(paths, BTreeMap::from(expected));
}

/// Checks the allowed incoming and outgoing connections of each pod.
fn policies_allow_what_is_needed_and_no_more(objects: &Objects, peers: &Peers) {
    for workload in objects.workloads() {
        let name = component(workload);
        let policies: Vec<_> = objects
            .by_kind("NetworkPolicy")
            .filter(|policy| selects(&policy["spec"]["podSelector"], labels(workload)))
            .map(|policy| &policy["spec"])
            .collect();

        for direction in ["Ingress", "Egress"] {
            let decides =
                |policy: &&Value| list(&policy["policyTypes"]).any(|kind| kind == direction);
            assert!(
                policies.iter().any(decides),
                "{name}: no policy restricts {direction}"
            );
        }

        let mut ingress = BTreeSet::from(["monitoring:admin".to_owned()]);
        if PUBLIC.contains(&name) {
            ingress.insert(format!("{}:http", peers.proxies));
        }
        assert_eq!(
            allowed_connections(&policies, "ingress", "from"),
            ingress,
            "{name}"
        );

        let mut egress = BTreeSet::from([
            peers.database.to_owned(),
            format!("{}:53", peers.resolvers),
            format!("{}:5353", peers.resolvers),
        ]);
        match name {
            "ingest" | "inspector" => _ = egress.insert("internet:443".to_owned()),
            "push-worker" => egress.extend(["internet:any".to_owned(), "receivers:any".to_owned()]),
            _ => {}
        }
        assert_eq!(
            allowed_connections(&policies, "egress", "to"),
            egress,
            "{name}"
        );
    }
}

/// Lists what the policies allow in one direction, each as `peers:port`.
fn allowed_connections(policies: &[&Value], direction: &str, peer_key: &str) -> BTreeSet<String> {
    let mut connections = BTreeSet::new();
    for rule in policies.iter().flat_map(|policy| list(&policy[direction])) {
        let names: Vec<_> = list(&rule[peer_key]).map(peer_name).collect();
        let mut peers = names.join("+");
        if peers.is_empty() {
            peers.push_str("anybody");
        }

        let ports: Vec<_> = list(&rule["ports"])
            .map(|port| port["port"].to_string())
            .collect();
        if ports.is_empty() {
            connections.insert(format!("{peers}:any"));
        }
        for port in ports {
            connections.insert(format!("{peers}:{}", port.trim_matches('"')));
        }
    }
    connections
}

/// A range, the name of a namespace, `receivers` for those with the label, or `internet` for all
/// addresses except private ones.
fn peer_name(peer: &Value) -> String {
    if let Some(block) = peer.get("ipBlock") {
        if block["cidr"] != "0.0.0.0/0" {
            return text(&block["cidr"]).to_owned();
        }

        let except: BTreeSet<&str> = list(&block["except"]).map(text).collect();
        for inner in [
            "10.0.0.0/8",
            "172.16.0.0/12",
            "192.168.0.0/16",
            "169.254.0.0/16",
            "100.64.0.0/10",
        ] {
            assert!(except.contains(inner), "{inner} is reachable");
        }
        return "internet".to_owned();
    }

    if peer["namespaceSelector"]["matchLabels"]["hooks-receivers"] == "true" {
        return "receivers".to_owned();
    }
    text(&peer["namespaceSelector"]["matchLabels"]["kubernetes.io/metadata.name"]).to_owned()
}
