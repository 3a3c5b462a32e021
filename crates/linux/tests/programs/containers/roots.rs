//! An image as the root of a container, and how commands start in it.

use std::path::Path;
use std::process::Command;
use std::sync::Arc;

use libtest_mimic::Trial;
use quorate_engine::Seed;
use quorate_engine::campaign::subject::{RunFor, Schedule as _, Subject as _};
use quorate_image::testing::TestImage;
use quorate_testing::{need, require};
use tempfile::TempDir;

use super::{compose_in, output_in, run_in};
use crate::writable_layer::folder_made_by;

pub(super) fn tests() -> Vec<Trial> {
    let mut tests = crate::tests![
        a_root_has_the_files_of_its_image_and_none_of_the_host,
        a_root_runs_scripts_and_programs_wherever_they_lie,
        a_script_in_a_root_takes_many_arguments,
        a_root_says_why_a_command_cannot_start,
        a_root_keeps_the_capabilities_and_the_hard_links_of_its_files,
        runs_on_one_root_overlap_and_go_on_from_checkpoints,
        assertions_are_heard_from_a_root_that_cannot_be_written,
    ];
    for build in ["cc -pie", "cc -static", "musl-gcc -pie"] {
        let name = format!("a root without a shell runs a program of {build}");
        tests.push(crate::test(&name, move || a_root_needs_no_shell(build)));
    }
    tests
}

/// An image with a shell and a few tools in `/bin`.
pub(super) fn with_tools() -> TestImage {
    let add = |image: TestImage, name: &str| {
        let mut paths = ["/usr/bin", "/bin"].into_iter().map(|it| Path::new(it).join(name));
        image.program(Path::new("/bin").join(name), paths.find(|it| it.exists()).unwrap())
    };
    let tools = ["sh", "cat", "cp", "readlink", "seq", "sleep", "stat"];
    tools.into_iter().fold(TestImage::new(), add)
}

/// A folder that has the image as `./image`.
pub(super) fn project_with(image: &TestImage, script: &str) -> TempDir {
    let folder = folder_made_by(script);
    image.write(&folder.path().join("image"), "latest");
    folder
}

/// The line of a service that runs a script.
pub(super) fn service(name: &str, keys: &str, script: &str) -> String {
    format!("\n  {name}: {{command: [sh, -c, {:?}], {keys}}}", script.replace('$', "$$"))
}

pub(super) fn printed(folder: &TempDir, keys: &str, script: &str) -> Vec<String> {
    output_in(folder.path(), &format!("services:{}", service("app", keys, script)))
}

fn a_root_has_the_files_of_its_image_and_none_of_the_host() {
    let image = with_tools()
        .file("/etc/passwd", 0o644, "db:x:70:70::/:/bin/sh\n")
        .file("/secret", 0o600, "")
        .folder("/run/db", 0o2775)
        .owned_by(70, 71)
        .link("/var/run", "/run")
        .link("/var/up", "../../../..");
    let script = "cat /var/up/etc/passwd; stat -c '%u %g %a' /var/run/db; readlink /var/run
        : >/run/db/new; stat -c '%u %g' /run/db/new; [ -r /secret ] || echo hidden
        for path in /tmp /usr/bin/env /quorate/host /etc/group; do [ ! -e $path ] || exit 1; done
        cd -P /var/up/..; echo var/*";
    assert_eq!(
        printed(&project_with(&image, ""), "image: ./image, user: db", script),
        ["db:x:70:70::/:/bin/sh", "70 71 2775", "/run", "70 71", "hidden", "var/run var/up"]
    );
}

fn a_root_runs_scripts_and_programs_wherever_they_lie() {
    let image = with_tools()
        .link("/shell", "bin/sh")
        .file("/inner", 0o755, "#!/shell -e\nread name </proc/self/comm; echo $name $0 $*")
        .file("/outer", 0o755, "#!/inner word");
    let folder = project_with(&image, "mkdir bin; cp $(command -v readlink) $(command -v cat) bin");
    let script = "./outer last; cp /bin/cat /bin/readlink /disk
        for folder in /bin /bound /disk; do
            $folder/readlink /proc/self/exe
            $folder/cat /proc/self/maps | while read _ _ _ _ _ path; do
                case $path in /memfd:program*) echo $path;; /memfd*) ;; /*) [ -f $path ] || echo $path;; esac
            done
        done";
    assert_eq!(
        printed(&folder, "image: ./image, volumes: ['./bin:/bound', /disk]", script),
        ["outer /inner word ./outer last", "/bin/readlink", "/bound/readlink", "/disk/readlink"]
    );
    let on_host = printed(&folder, "volumes: ['./bin:/bound']", "/bound/readlink /proc/self/exe");
    assert_eq!(on_host, ["/bound/readlink"]);
}

fn a_script_in_a_root_takes_many_arguments() {
    let folder = project_with(&with_tools().file("/count", 0o755, "#!/bin/sh\necho $#"), "");
    assert_eq!(printed(&folder, "image: ./image", "/count $(seq 9000)"), ["9000"]);
}

/// A dynamic program has its loader where no host has one, and finds a library by `$ORIGIN`.
fn a_root_needs_no_shell(build: &str) {
    let compiler = build.split(' ').next().unwrap();
    let folder = tempfile::tempdir().unwrap();
    let library = if build.ends_with("-static") {
        "word.c"
    } else {
        "-L. -lword -Wl,-rpath,'$ORIGIN/../lib',-I,/loader"
    };
    let script = format!(
        r#"echo 'const char *word(void) {{ return "hello"; }}' >word.c
        echo 'int puts(const char *); const char *word(void); int main(void) {{ puts(word()); }}' >main.c
        {compiler} -shared -fPIC -o libword.so word.c; {build} -o app main.c {library}"#
    );
    let built = Command::new("sh").args(["-ec", &script]).current_dir(&folder).status().unwrap();
    require!(need(&format!("a working `{build}`"), built.success()));
    let read = |path: &str| std::fs::read(folder.path().join(path)).unwrap();
    let image = match build {
        "cc -pie" => TestImage::new()
            .host_program("/bin/true")
            .link("/loader", "/lib64/ld-linux-x86-64.so.2"),
        "musl-gcc -pie" => {
            TestImage::new().file("/loader", 0o755, read("/lib/ld-musl-x86_64.so.1"))
        }
        _ => TestImage::new(),
    };
    let image = image
        .file("/opt/bin/app", 0o755, read("app"))
        .file("/opt/lib/libword.so", 0o644, read("libword.so"))
        .link("/usr/local/bin/app", "/opt/bin/app");
    image.write(&folder.path().join("image"), "latest");
    assert_eq!(
        output_in(folder.path(), "services: {app: {image: ./image, command: app}}"),
        ["hello"]
    );
}

fn a_root_says_why_a_command_cannot_start() {
    let mut for_arm = std::fs::read("/bin/true").unwrap();
    for_arm[18] = 183;
    let image = TestImage::new()
        .file("/bin/arm", 0o755, for_arm)
        .file("/bin/true", 0o755, std::fs::read("/bin/true").unwrap())
        .file("/bin/script", 0o755, "#!/bin/sh")
        .file("/bin/text", 0o755, "true")
        .file("/bin/plain", 0o644, "")
        .link("/loop", "loop");
    let folder = project_with(&image, "touch file");
    for (keys, expected) in [
        ("sh", "sh is not found in the container's PATH"),
        ("/bin/true", "lacks its loader /lib"),
        ("script", "lacks its interpreter /bin/sh"),
        ("text", "does not begin with #!"),
        ("arm", "no program for x86-64"),
        ("plain", "/bin/plain cannot be executed: permission denied"),
        ("/bin", "permission denied"),
        ("text, working_dir: /bin/text", "cannot be the working directory"),
        ("text, volumes: ['./file:/bin']", "it is a file, and the container has a folder there"),
        ("text, volumes: ['./gone:/bin/text']", "is missing, and the container has a file there"),
        ("text, volumes: [/loop/data]", "the volume at /loop/data cannot be mounted"),
    ] {
        let text = format!("services: {{app: {{image: ./image, command: {keys}}}}}");
        let error = crate::run(&compose_in(folder.path(), &text).unwrap(), 1).unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
}

fn runs_on_one_root_overlap_and_go_on_from_checkpoints() {
    let folder = project_with(&with_tools().file("/list", 0o644, "1\n2\n"), "");
    let script = "exec 3</list; read line <&3; cp /bin/cat /disk; sleep 11
        echo 3 >>/list; echo $(/disk/cat <&3); exec sleep 999";
    let app = |name| service(name, "image: ./image, volumes: [/disk]", script);
    let text =
        format!("x-quorate: {{length: 15s, faults: {{}}}}\nservices:{}{}", app("a"), app("b"));
    let cluster = compose_in(folder.path(), &text).unwrap();
    let whole = std::thread::scope(|scope| {
        let threads = [(); 3].map(|()| scope.spawn(|| crate::run(&cluster, 1).unwrap()));
        threads.map(|thread| thread.join().unwrap())
    });
    assert_eq!(crate::output(&whole[0]), ["2 3", "2 3"]);
    let plan = Arc::new(cluster.schedule(Seed(1)));
    let again = [(); 3].map(|()| plan.run(RunFor::QuickVerdict).unwrap());
    assert!(again[2].is_from_checkpoint);
    assert_eq!(again.map(|run| run.trace_hash), [whole[0].trace_hash; 3]);
    assert!(whole.iter().all(|run| run.trace_hash == whole[0].trace_hash));
}

fn assertions_are_heard_from_a_root_that_cannot_be_written() {
    let script = r#"echo '{"antithesis_assert": {"assert_type": "always", "message": "heard", "condition": false}}' >>$ANTITHESIS_SDK_LOCAL_OUTPUT"#;
    let folder = project_with(&with_tools().folder("/run", 0o755), "");
    for keys in ["image: ./image, user: '7'", "image: ./image, read_only: true"] {
        let outcome = run_in(folder.path(), &format!("services:{}", service("app", keys, script)));
        let message = outcome.failure.unwrap().message;
        assert!(message.contains("heard") && !message.contains("exit code"), "{message}");
    }
}

fn a_root_keeps_the_capabilities_and_the_hard_links_of_its_files() {
    const DAC_OVERRIDE: u32 = 1 << 1;
    let image = with_tools()
        .program("/bin/own-cat", "/bin/cat")
        .with_capabilities(DAC_OVERRIDE)
        .file("/secret", 0o600, "seen\n")
        .file("/one", 0o666, "")
        .hard_link("/two", "/one");
    let folder = project_with(&image, "");
    let script = "exec 2>/dev/null; echo linked >/one; cat /two /secret; own-cat /secret; true";
    assert_eq!(printed(&folder, "image: ./image, user: '7'", script), ["linked", "seen"]);
}
