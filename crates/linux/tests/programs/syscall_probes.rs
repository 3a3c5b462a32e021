//! Small programs that use one part of Linux each, and print what they see.

use std::collections::HashSet;
use std::fs::{self, File};
use std::io::{ErrorKind, Read as _, Seek as _, Write as _};
use std::net::{TcpListener, TcpStream, UdpSocket};
use std::os::unix::net::{UnixListener, UnixStream};
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant, SystemTime};

#[cfg(target_os = "linux")]
use rustix::process::{PidfdGetfdFlags, pidfd_getfd};

pub(crate) fn run(name: &str) {
    match name {
        "threads" => threads(),
        "chance" => chance(),
        "sleeps" => sleeps(),
        "files" => files(),
        "sockets" => sockets(),
        "children" => children(),
        "sends-datagrams" => sends_datagrams(),
        "receives-datagrams" => receives_datagrams(),
        "starts-threads" => loop {
            thread::Builder::new().stack_size(1 << 16).spawn(thread::park).unwrap();
        },
        "takes-30-mib" => {
            let _memory = std::hint::black_box(vec![1_u8; 30 << 20]);
            loop {
                thread::yield_now();
            }
        }
        #[cfg(target_os = "linux")]
        "steals" => {
            let error = pidfd_getfd(std::io::stdin(), 0, PidfdGetfdFlags::empty()).unwrap_err();
            println!("{:?}", error.kind());
        }
        "calls-payments" => {
            let stream = TcpStream::connect("payments.shop.test:70").unwrap();
            println!("{} to {}", stream.local_addr().unwrap().ip(), stream.peer_addr().unwrap());
        }
        "waits-by-spinning" => waits_by_spinning(),
        "escapes" => println!("{:?}", TcpStream::connect("192.0.2.1:80").unwrap_err().kind()),
        other => panic!("there is no probe {other}"),
    }
}

fn waits_by_spinning() {
    let is_done = AtomicBool::new(false);
    thread::scope(|scope| {
        scope.spawn(|| {
            thread::sleep(Duration::from_millis(1));
            is_done.store(true, Ordering::Relaxed);
        });
        while !is_done.load(Ordering::Relaxed) {
            std::hint::spin_loop();
        }
        println!("done");
    });
}

/// The order in which threads get to a channel.
fn threads() {
    let (sender, receiver) = mpsc::channel();
    thread::scope(|scope| {
        for id in 0..4 {
            let sender = sender.clone();
            scope.spawn(move || {
                (0..4).for_each(|_| (sender.send(id).unwrap(), thread::yield_now()).0)
            });
        }
    });
    println!("{:?}", receiver.try_iter().collect::<Vec<_>>());
}

fn chance() {
    let mut bytes = [0; 8];
    File::open("/dev/urandom").unwrap().read_exact(&mut bytes).unwrap();
    let (set, on_heap) = ((0..20).collect::<HashSet<_>>(), Box::new(0));
    println!(
        "{bytes:?} {set:?} {on_heap:p} {:p} {} {:?}",
        &bytes,
        std::process::id(),
        SystemTime::now()
    );
}

fn sleeps() {
    let start = Instant::now();
    thread::sleep(Duration::from_secs(20));
    let (_sender, receiver) = mpsc::channel::<()>();
    receiver.recv_timeout(Duration::from_secs(10)).unwrap_err();
    while start.elapsed() < Duration::from_secs(31) {}
    println!("{} s", start.elapsed().as_secs());
}

/// It runs outside of the simulation too, in an empty folder.
fn files() {
    let kind = |result: std::io::Result<()>| println!("{:?}", result.map_err(|error| error.kind()));
    fs::create_dir_all("a/b").unwrap();
    fs::write("a/b/one", "hello").unwrap();
    fs::hard_link("a/b/one", "a/two").unwrap();
    std::os::unix::fs::symlink("a/b", "link").unwrap();
    let mut file = File::options().read(true).append(true).open("link/../two").unwrap();
    file.write_all(b" world").unwrap();
    fs::rename("a/b", "c").unwrap();
    println!("{:?} {:?}", fs::read_to_string("c/one").unwrap(), fs::read_link("link").unwrap());
    kind(fs::read("link/one").map(drop));
    kind(fs::remove_dir("c"));
    kind(fs::remove_file("c"));
    kind(fs::create_dir("c/one/x"));
    kind(fs::rename("a", "a/inside"));
    kind(File::create_new("c/one").map(drop));
    let mut names: Vec<_> =
        fs::read_dir(".").unwrap().map(|entry| entry.unwrap().file_name()).collect();
    names.sort();
    println!("{names:?}");
    fs::remove_dir_all("a").and_then(|()| fs::remove_dir_all("c")).unwrap();
    file.set_len(13).and_then(|()| file.rewind()).unwrap();
    println!("{:?}", std::io::read_to_string(file).unwrap());
}

/// It runs outside of the simulation too, in an empty folder.
fn sockets() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    println!("{:?}", TcpListener::bind(address).unwrap_err().kind());
    let sent: Vec<u8> = (0..3_000_000_u32).map(|number| number as u8).collect();
    let (mut client, mut received) = (TcpStream::connect(address).unwrap(), Vec::new());
    let mut server = listener.accept().unwrap().0;
    server.set_read_timeout(Some(Duration::from_millis(10))).unwrap();
    println!("{:?}", server.read(&mut [0]).unwrap_err().kind());
    server.set_read_timeout(None).unwrap();
    thread::scope(|scope| {
        scope.spawn(|| {
            client
                .write_all(&sent)
                .and_then(|()| client.shutdown(std::net::Shutdown::Write))
                .unwrap()
        });
        server.read_to_end(&mut received).unwrap();
    });
    println!("{}", received == sent);
    // A close with unread bytes resets the connection.
    server.write_all(b"unread").unwrap();
    client.peek(&mut [0]).unwrap();
    drop((client, listener));
    let error = std::iter::repeat_with(|| server.write(b"x")).find_map(Result::err).unwrap();
    println!("{}", matches!(error.kind(), ErrorKind::BrokenPipe | ErrorKind::ConnectionReset));
    println!("{:?}", TcpStream::connect(address).unwrap_err().kind());

    let listener = UnixListener::bind("socket").unwrap();
    UnixStream::connect("socket").unwrap().write_all(b"local").unwrap();
    println!("{}", std::io::read_to_string(listener.accept().unwrap().0).unwrap());
    drop(listener);
    println!(
        "{:?} {:?}",
        UnixStream::connect("socket").unwrap_err().kind(),
        UnixListener::bind("socket").unwrap_err().kind()
    );
}

/// It runs outside of the simulation too.
fn children() {
    let mut cat = Command::new("cat").stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let mut input = cat.stdin.take().unwrap();
    thread::spawn(move || input.write_all(&[7; 500_000]));
    println!("{}", cat.wait_with_output().unwrap().stdout.len());
    let mut sleeper = Command::new("sleep").arg("100").spawn().unwrap();
    sleeper.kill().unwrap();
    println!("{}", sleeper.wait().unwrap());
    println!("{:?}", Command::new("no-such-program").status().unwrap_err().kind());
    let script = "trap 'echo caught; exit 3' TERM; yes | head -n 1; timeout 0.1 sleep 9; echo $?; kill $$; sleep 9";
    println!("{}", Command::new("sh").args(["-c", script]).status().unwrap());
}

fn sends_datagrams() {
    let socket = UdpSocket::bind("0.0.0.0:0").unwrap();
    (0..200_u8).for_each(|number| _ = socket.send_to(&[number], "n0:7000").unwrap());
}

fn receives_datagrams() {
    let (socket, mut byte) = (UdpSocket::bind("0.0.0.0:7000").unwrap(), [0]);
    while socket.recv(&mut byte).is_ok() {
        println!("{}", byte[0]);
    }
}
