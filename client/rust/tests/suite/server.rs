//! Real servers, which all tests share.

use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::{LazyLock, Mutex};
use std::{env, fs, process};

use serde_json::Value;
use supercluster::{Builder, Client, Tls};

use crate::{PATIENCE, eventually};

/// Runs a server until stdin closes, which happens however the tests end. Then it removes `$0`.
const SUPERVISE: &str = r#"exec 3<&0; "$@" & pid=$!; (read _ <&3; kill $pid) & wait $pid; rm -rf "$0""#;

pub struct Server {
    pub url: String,
    pub directory: PathBuf,
    pub grpc: String,
    _process: Mutex<Child>,
}

pub static PLAIN: LazyLock<Server> = LazyLock::new(|| Server::start(false));
pub static SECURE: LazyLock<Server> = LazyLock::new(|| Server::start(true));

fn binary() -> PathBuf {
    let path = env::var_os("SUPERCLUSTER_BINARY").unwrap_or("../../bin/supercluster".into());
    fs::canonicalize(&path).unwrap_or_else(|e| panic!("{path:?}: {e}; run `make build` or set SUPERCLUSTER_BINARY"))
}

fn run(directory: &Path, arguments: &str) -> String {
    let output = Command::new(binary()).args(arguments.split(' ')).current_dir(directory).output().unwrap();
    assert!(output.status.success(), "{arguments}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

impl Server {
    fn start(tls: bool) -> Self {
        // Another process can take a port before the server does.
        (0..5).find_map(|attempt| Self::attempt(tls, attempt)).expect("the server did not start")
    }

    fn attempt(tls: bool, attempt: u32) -> Option<Self> {
        let directory = env::temp_dir().join(format!("supercluster-rust-{}-{tls}-{attempt}", process::id()));
        fs::create_dir_all(&directory).unwrap();
        let sockets = [(); 7].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
        let [http, grpc, raft, dns, admin, probe, federation] = sockets.map(|s| s.local_addr().unwrap().to_string());
        let mut config = format!("node: n1\ndata-dir: data\nmembers: {{n1: '{raft}'}}\nlog: {{level: error}}\n");
        if tls {
            for command in ["ca", "issue n1 --host 127.0.0.1", "issue ops", "issue secure --host secure"] {
                run(&directory, &format!("tls {command} --out ."));
            }
            config += "tls: {cert: n1.pem, key: n1.key, client-ca: ca.pem}\noperators: [ops]\n";
        }
        fs::write(directory.join("n1.yaml"), config).unwrap();
        let arguments = format!(
            "server --config n1.yaml --bootstrap --http {http} --grpc {grpc} --dns {dns} --admin {admin} \
             --probe {probe} --federation {federation}"
        );
        let mut command = Command::new("sh");
        command.args(["-c", SUPERVISE]).arg(&directory).arg(binary()).args(arguments.split(' '));
        let log = fs::File::create(directory.join("log")).unwrap();
        let child = command.current_dir(&directory).stdin(Stdio::piped()).stdout(Stdio::null()).stderr(log).spawn();
        let url = format!("{}://{http}", if tls { "https" } else { "http" });
        let server = Self { url, directory, grpc, _process: Mutex::new(child.unwrap()) };
        let exited = || !server.directory.exists();
        let ready = || server.builder().timeout(PATIENCE / 60).build().is_ok_and(|c| c.put("ready", &true).is_ok());
        eventually(|| exited() || ready());
        (!exited()).then_some(server)
    }

    fn is_secure(&self) -> bool {
        self.url.starts_with("https:")
    }

    pub fn file(&self, name: &str) -> PathBuf {
        self.directory.join(name)
    }

    pub fn trust(&self) -> Tls {
        Tls::new().ca_file(self.file("ca.pem"))
    }

    /// Configures a client with full access.
    pub fn builder(&self) -> Builder {
        let builder = Client::builder([&self.url]).timeout(PATIENCE);
        match self.is_secure() {
            true => builder.tls(self.trust().client_certificate(self.file("ops.pem"), self.file("ops.key"))),
            false => builder,
        }
    }

    pub fn client(&self) -> Client {
        self.builder().build().unwrap()
    }

    /// Runs a command of the CLI as an operator.
    pub fn cli(&self, arguments: &str) -> String {
        let tls = if self.is_secure() { " --ca ca.pem --cert ops.pem --key ops.key" } else { "" };
        run(&self.directory, &format!("{arguments} --timeout 60s --server {}{tls}", self.grpc))
    }

    /// Writes documents in one transaction.
    pub fn apply(&self, name: &str, documents: &[Value]) {
        let documents: Vec<_> = documents.iter().map(Value::to_string).collect();
        fs::write(self.file(&format!("{name}.yaml")), documents.join("\n---\n")).unwrap();
        self.cli(&format!("apply -f {name}.yaml"));
    }
}
