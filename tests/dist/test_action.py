"""Runs the commands of action.yml on a real archive, with the variables and files that GitHub's runner provides."""

import hashlib
import json
import os
import re
import shlex
import shutil
import signal
import subprocess
import tarfile
import tempfile
import threading
import time
import unittest
from functools import partial
from http.server import HTTPServer, SimpleHTTPRequestHandler
from pathlib import Path

import yaml
from markdown_it import MarkdownIt

HERE = Path(__file__).parent
ACTION_FOLDER = HERE / "../../packaging/github-action"
ACTION = yaml.safe_load((ACTION_FOLDER / "action.yml").read_text())
STEPS = {step["id"]: step for step in ACTION["runs"]["steps"] if "run" in step}
ARCHIVE = Path(os.environ["ARCHIVE"])
SHA256 = hashlib.sha256(ARCHIVE.read_bytes()).hexdigest()
RUNNER_FILES = ["GITHUB_OUTPUT", "GITHUB_PATH", "GITHUB_STEP_SUMMARY"]
SECRET = "a-value-that-must-stay-on-the-runner"
PASSING = "sim smoke --from 1 --runs 5"


class Job(unittest.TestCase):
    def setUp(self) -> None:
        self.workspace = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.temp = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.path = os.environ["PATH"]
        self.log = ""

    def start(self, step: str, **given: str) -> subprocess.Popen[str]:
        inputs = {name: declared.get("default") for name, declared in ACTION["inputs"].items()} | given
        expressions = {"${{ inputs." + name + " }}": value for name, value in inputs.items()}
        env = {name: expressions[expression] for name, expression in STEPS[step]["env"].items()}
        env.update(PATH=self.path, RUNNER_TEMP=self.temp, GITHUB_ACTION_PATH=ACTION_FOLDER, TOKEN=SECRET)
        env["GITHUB_EVENT_PATH"] = self.workspace / ".git/event.json"
        for name in RUNNER_FILES:
            env[name] = self.temp / name
            env[name].write_text("")
        command = [STEPS[step]["shell"], "-ec", STEPS[step]["run"]]
        return subprocess.Popen(
            command, cwd=self.workspace, env=env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
        )

    def finish(self, step: subprocess.Popen[str], code: int) -> None:
        self.log, _ = step.communicate()
        self.assertEqual(step.returncode, code, self.log[-5000:])
        self.path = ":".join([*self.read("GITHUB_PATH").splitlines(), self.path])

    def read(self, name: str) -> str:
        return (self.temp / name).read_text()

    def install(self, code: int, archive: str = str(ARCHIVE), sha256: str = SHA256) -> None:
        self.finish(self.start("install", archive=archive, sha256=sha256), code)
        self.assertEqual(shutil.which("quorate", path=self.path) is not None, code == 0)


class Install(Job):
    def test_it_downloads_a_url(self) -> None:
        handler = partial(SimpleHTTPRequestHandler, directory=str(ARCHIVE.parent))
        server = self.enterContext(HTTPServer(("127.0.0.1", 0), handler))
        threading.Thread(target=server.serve_forever).start()
        self.addCleanup(server.shutdown)
        url = f"http://127.0.0.1:{server.server_port}/{ARCHIVE.name}"
        self.install(2, f"{url}.missing")
        self.assertIn("404", self.log)
        self.install(2, url, "0" * 64)
        self.install(0, url, SHA256.upper())

    def test_a_wrong_or_missing_checksum_installs_nothing(self) -> None:
        for sha256 in ["0" * 64, SHA256[:-1], ""]:
            self.install(2, sha256=sha256)
            self.assertIn("checksum", self.log)
            self.assertEqual(sorted(os.listdir(self.temp)), RUNNER_FILES)

    def test_another_file_is_refused(self) -> None:
        self.install(2, __file__, hashlib.sha256(Path(__file__).read_bytes()).hexdigest())
        self.assertIn("has no usr/bin/quorate", self.log)


class Campaign(Job):
    def setUp(self) -> None:
        super().setUp()
        self.install(0)

    def outputs(self) -> dict[str, str]:
        return dict(line.split("=", 1) for line in self.read("GITHUB_OUTPUT").splitlines())

    def campaign(self, code: int, arguments: str) -> str:
        self.finish(self.start("campaign", arguments=arguments), code)
        self.assertEqual(self.outputs()["exit-code"], str(code))
        return self.read("GITHUB_STEP_SUMMARY")

    def assert_artifact_replays(self, summary: str) -> None:
        command = re.findall("<pre>(quorate replay [^<\n]*)", summary)[0]
        artifact = self.outputs()["failures"]
        env = {"PATH": f"/elsewhere:{self.path}"}
        replay = subprocess.run(command, shell=True, cwd=artifact, env=env, capture_output=True, text=True)
        self.assertRegex(replay.stdout, "trace +the same", replay.stderr)

    def test_a_race_is_reported_and_replays_from_the_artifact_alone(self) -> None:
        race = shutil.copy(HERE / "race.py", self.workspace)
        summary = self.campaign(1, "test --from 1 --runs 500 --no-shrink --out 'my out' -- python3 race.py --out x")
        self.assertIn("connected twice", summary)
        os.remove(race)
        shutil.rmtree(self.workspace / "my out")
        self.assert_artifact_replays(summary)
        [packed] = Path(self.outputs()["failures"]).glob("*/repro.tar.gz")
        with tarfile.open(packed) as files:
            for file in filter(None, map(files.extractfile, filter(tarfile.TarInfo.isfile, files))):
                self.assertFalse(SECRET.encode() in file.read())

    def test_pack_env_adds_a_variable_and_may_name_an_unset_one(self) -> None:
        arguments = "test --from 1 --runs 1 --no-shrink -- sh -c 'echo $PATH $TOKEN; exit 1'"
        self.finish(self.start("campaign", arguments=arguments, **{"pack-env": "TOKEN UNSET"}), 1)
        self.assert_artifact_replays(self.read("GITHUB_STEP_SUMMARY"))

    def test_a_failure_that_needs_a_credential_is_uploaded_only_on_request(self) -> None:
        (self.workspace / ".env").write_text("API_KEY=made-up-for-this-test\n")
        arguments = "test --from 1 --runs 1 --no-shrink -- sh -c '. ./.env; echo $API_KEY; exit 1'"
        self.assertIn("needs a credential", self.campaign(1, arguments))
        self.assertNotIn("failures", self.outputs())
        self.finish(self.start("campaign", arguments=arguments, **{"pack-files": ".env"}), 1)
        self.assert_artifact_replays(self.read("GITHUB_STEP_SUMMARY"))
        files = [path.name for path in Path(self.outputs()["failures"]).rglob("*") if path.is_file()]
        self.assertEqual(files, ["repro.tar.gz"])

    def test_a_failure_of_the_store_is_kept_by_its_own_step_only(self) -> None:
        self.assert_artifact_replays(self.campaign(1, "sim lease-reads --mistake stale-read --from 1 --no-shrink"))
        self.assertIn("found no failure", self.campaign(0, PASSING))
        self.assertNotIn("failures", self.outputs())

    def test_a_pull_request_is_compared_with_its_base_in_a_shallow_clone(self) -> None:
        origin = self.temp / "origin"
        origin.mkdir()

        def git(folder: Path, words: str) -> str:
            command = ["git", "-c", "user.name=a", "-c", "user.email=a@example.com", *words.split()]
            return subprocess.run(command, cwd=folder, check=True, capture_output=True, text=True).stdout.strip()

        def commit(file: str, text: str) -> str:
            (origin / file).write_text(text)
            git(origin, "add .")
            git(origin, f"commit -m {file}")
            return git(origin, "rev-parse HEAD")

        git(origin, "init -b main")
        base = commit("test_old.py", "def test_old(): pass")
        git(origin, "checkout -b docs")
        heads = [commit("README", str(number)) for number in range(3)]
        git(origin, "checkout -b tests")
        with_test = commit("test_new.py", "def test_new(): pass")
        git(origin, "checkout main")
        commit("test_later.py", "def test_later(): pass")
        git(origin, "checkout -b merge")
        git(origin, "merge docs -m merge")
        for branch, head, code in [("merge", heads[-1], 0), ("docs", heads[-1], 0), ("tests", with_test, 1)]:
            shutil.rmtree(self.workspace)
            git(self.temp, f"clone --depth 1 -b {branch} file://{origin} {self.workspace}")
            event = {"pull_request": {"base": {"sha": base}, "head": {"sha": head}}}
            (self.workspace / ".git/event.json").write_text(json.dumps(event))
            given = {"arguments": "test --seed 1 --no-shrink -- false", "only-changed": "true"}
            self.finish(self.start("campaign", **given), code)
            self.assertEqual("touches no test" in self.log, code == 0, self.log)
        (self.workspace / ".git/event.json").write_text("{}")
        self.finish(self.start("campaign", **given), 1)

    def test_bad_arguments_are_explained(self) -> None:
        self.assertIn("--sedes", self.campaign(2, "sim --sedes 1"))
        self.campaign(2, "test -- 'open")
        self.assertIn("quote it", self.log)

    def test_no_shell_sees_an_input(self) -> None:
        for step in STEPS.values():
            self.assertNotIn("${{", step["run"])
        self.campaign(0, f'{PASSING} \\\n --out "$(echo a);$HOME"\n')
        self.assertEqual(os.listdir(self.workspace), ["$(echo a);$HOME"])

    def test_the_output_of_a_test_stays_text(self) -> None:
        script = "echo '</pre><b>a</b> ``` **b** [c](d) ::error::e'; exit 1"
        page = MarkdownIt().render(self.campaign(1, f"test --from 1 --runs 1 -- sh -c {shlex.quote(script)}"))
        self.assertIn("&lt;/pre&gt;&lt;b&gt;a&lt;/b&gt; ``` **b** [c](d)", page)
        self.assertEqual(set(re.findall(r"<(\w+)", page)), {"h2", "details", "summary", "pre"})
        self.assertRegex(self.log, r"(?s)\A::stop-commands::(\w+)\n.*::error::e.*\n::\1::\n\Z")

    def test_long_output_fits_into_a_summary(self) -> None:
        summary = self.campaign(0, "generate kv --operations 20000")
        self.assertGreater(len(self.log), 1 << 20)
        self.assertLess(len(summary.encode()), 1 << 20)
        self.assertIn("shortened", summary)

    def test_a_cancelled_campaign_has_a_summary(self) -> None:
        step = self.start("campaign", arguments="test --for 2m --jobs 1 -- true")
        while step.poll() is None and not (self.workspace / "out/campaign.json").exists():
            time.sleep(0.1)
        step.send_signal(signal.SIGINT)
        self.finish(step, 3)
        self.assertIn("interrupted", self.read("GITHUB_STEP_SUMMARY"))


if __name__ == "__main__":
    unittest.main(buffer=True)
