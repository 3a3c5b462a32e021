//! A store of registers on a primary and a backup, with one mistake by choice, and its client.
//!
//! The primary takes all writes. It saves the new state, has the backup save it, and only then
//! answers. Both answer reads, from their files.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::Mutex;
use std::time::{Duration, SystemTime};

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

const ADDRESSES: [&str; 2] = ["10.0.0.1:7000", "10.0.0.2:7000"];
const DIRECTORY: &str = "/quorate/data";

#[derive(Clone, Default, Serialize, Deserialize)]
struct State {
    version: u64,
    registers: BTreeMap<String, Value>,
}

struct Store {
    mistake: &'static str,
    is_primary: bool,
    backup: Option<BufReader<TcpStream>>,
    /// The state that one of the mistakes has not written yet.
    unwritten: Option<State>,
}

pub(crate) fn connect(address: &str, timeout: Duration) -> io::Result<BufReader<TcpStream>> {
    let stream = TcpStream::connect_timeout(&address.parse::<SocketAddr>().unwrap(), timeout)?;
    stream.set_read_timeout(Some(timeout))?;
    Ok(BufReader::new(stream))
}

pub(crate) fn ask(connection: &mut BufReader<TcpStream>, request: &Value) -> io::Result<Value> {
    connection.get_mut().write_all(format!("{request}\n").as_bytes())?;
    let mut line = String::new();
    connection.read_line(&mut line)?;
    Ok(serde_json::from_str(&line)?)
}

fn milliseconds() -> u64 {
    SystemTime::UNIX_EPOCH.elapsed().unwrap().as_millis() as u64
}

fn write_file(state: &State, mistake: &str) -> io::Result<()> {
    let mut file = File::create(format!("{DIRECTORY}/new"))?;
    file.write_all(&serde_json::to_vec(state)?)?;
    match mistake {
        "no-sync" => {}
        "repeats-sync" => file.sync_all().or_else(|_| file.sync_all())?,
        _ => file.sync_all()?,
    }
    fs::rename(format!("{DIRECTORY}/new"), format!("{DIRECTORY}/state"))?;
    if mistake == "no-directory-sync" { Ok(()) } else { File::open(DIRECTORY)?.sync_all() }
}

impl Store {
    fn load(&self) -> State {
        let saved = || serde_json::from_slice(&fs::read(format!("{DIRECTORY}/state")).ok()?).ok();
        self.unwritten.clone().or_else(saved).unwrap_or_default()
    }

    fn save(&mut self, state: &State) {
        let (mistake, saved) = (self.mistake, state.clone());
        self.unwritten = None;
        match mistake {
            "buffers" if !state.version.is_multiple_of(50) => self.unwritten = Some(saved),
            "counts-on-speed" => {
                std::thread::spawn(move || write_file(&saved, mistake));
                std::thread::sleep(Duration::from_millis(10));
            }
            "ignores-errors" => _ = write_file(state, mistake),
            _ => write_file(state, mistake).unwrap_or_else(|error| {
                eprintln!("fatal: {error}");
                std::process::exit(1);
            }),
        }
    }

    fn replicate(&mut self, state: &State) {
        let timeout = Duration::from_millis(100);
        loop {
            let connection = self.backup.take().map_or_else(|| connect(ADDRESSES[1], timeout), Ok);
            let request = json!({ "state": state, "sent": milliseconds() });
            match connection
                .and_then(|mut connection| ask(&mut connection, &request).map(|_| connection))
            {
                Ok(connection) => return self.backup = Some(connection),
                Err(error)
                    if self.mistake == "gives-up" && error.kind() == io::ErrorKind::WouldBlock =>
                {
                    return;
                }
                Err(error)
                    if self.mistake == "trusts-tcp"
                        && error.kind() == io::ErrorKind::ConnectionReset =>
                {
                    return;
                }
                Err(_) => std::thread::sleep(Duration::from_millis(20)),
            }
        }
    }

    fn commit(&mut self, state: &State) {
        self.save(state);
        if self.is_primary {
            self.replicate(state);
        }
    }

    fn handle(&mut self, request: &Value) -> Value {
        let mut state = self.load();
        if let Ok(newer) = State::deserialize(&request["state"]) {
            let is_late = milliseconds().abs_diff(request["sent"].as_u64().unwrap()) > 50;
            if newer.version > state.version && !(self.mistake == "compares-clocks" && is_late) {
                self.save(&newer);
            }
            return json!({});
        }
        let key = request["key"].as_str().unwrap();
        if request["f"] == "read" {
            return json!({ "value": state.registers.get(key) });
        }
        state.version += 1;
        state.registers.insert(key.to_owned(), request["value"].clone());
        self.commit(&state);
        json!({})
    }
}

pub(crate) fn serve(is_primary: bool, mistake: &'static str) {
    let mut store = Store { mistake, is_primary, backup: None, unwritten: None };
    // The file may be newer than the disk's, or than the backup's.
    store.commit(&store.load());
    let (store, listener) = (&Mutex::new(store), TcpListener::bind("0.0.0.0:7000").unwrap());
    std::thread::scope(|scope| {
        for mut stream in listener.incoming().flatten() {
            scope.spawn(move || {
                let lines =
                    BufReader::new(stream.try_clone().unwrap()).lines().map_while(Result::ok);
                for request in lines.map_while(|line| serde_json::from_str(&line).ok()) {
                    let answer = store.lock().unwrap().handle(&request);
                    let _ = stream.write_all(format!("{answer}\n").as_bytes());
                }
            });
        }
    });
}

pub(crate) fn client() {
    for (number, line) in io::stdin().lines().enumerate() {
        let operation: Value = serde_json::from_str(&line.unwrap()).unwrap();
        let node = if operation["f"] == "read" { number % 2 } else { 0 };
        let answer = match connect(ADDRESSES[node], Duration::from_millis(500))
            .map(|mut it| ask(&mut it, &operation))
        {
            Ok(Ok(result)) => json!({ "type": "ok", "result": result }),
            Ok(Err(error)) => json!({ "type": "info", "error": error.to_string() }),
            Err(error) => json!({ "type": "fail", "error": error.to_string() }),
        };
        println!("{answer}");
    }
}
