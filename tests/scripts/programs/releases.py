"""What users wrote and stored with each release, on the current programs. Arguments go to pytest."""

import contextlib
import json
import os
import re
import shutil
import subprocess
import sys
from collections import namedtuple
from pathlib import Path

import pytest
from nodes import NODES, wait_for
from ports import free_port

ROOT = Path(__file__).resolve().parents[3]
CURRENT = Path(os.environ.get("RINGRIFT_PROGRAMS") or Path(sys.executable).parent)
COMMITS = {
    0: "379de6ec7c6e6392d97dbb856fce2894d77cb322",
    9: "ef9f38eaec1ac6ea7dcff3a01f13452b6e62cca5",
    10: "6e4895c2b72f453ed06c476ab765fca0d4ade2df",
    11: "56ee2c205a5857727c595b79648e772659501475",
}
# The tests of each release's Python package that use a cluster.
PYTHON_TESTS = {
    9: ["cluster"],
    10: ["cluster", "data", "exact", "executor", "scripts", "training"],
    11: ["attachment", "cluster", "data", "exact", "executor", "reuse", "scripts", "training", "variables"],
}
# Those tests also check the wording of an error, and the part at which a trainer resumes, which depends on time.
UNPROMISED = {'"another secret")': '"different secret")', '"after part 2"': '"loading"'}
# They assume that this Python has `memfd_create`, and their stand-in for pandas lacks an argument of the real one.
ASSUMED = {
    "del os.memfd_create": 'vars(os).pop("memfd_create", None)',
    "DataFrame=list": "DataFrame=lambda data, columns=None: data",
}
SECRET = "the-secret-of-every-release"
SECONDS_MAX = 300
# More than one block.
BLOB = bytes(range(256)) * 20_000

Release = namedtuple("Release", "format programs source")


def releases(since=0):
    return pytest.mark.parametrize("release", [it for it in COMMITS if it >= since], indirect=True)


def run(*command, **options):
    ended = subprocess.run(command, check=False, capture_output=True, text=True, **{"timeout": SECONDS_MAX, **options})
    assert ended.returncode == 0, f"{command}\n{ended.stdout}\n{ended.stderr}"
    return ended.stdout.strip()


@pytest.fixture
def release(request, tmp_path):
    commit, source = COMMITS[request.param], tmp_path / "source"
    programs = run(ROOT / "tests/scripts/build-previous", env={**os.environ, "PREVIOUS": commit}, timeout=None)
    source.mkdir()
    run("sh", "-c", 'git archive "$0" | tar -x -C "$1"', commit, source, cwd=ROOT)
    return Release(request.param, Path(programs), source)


class Cluster:
    """Agents with the flags that all releases know, and a user who keeps the release's command line."""

    def __init__(self, home, release):
        self.home, self.release = home, release
        self.ports = [(free_port(), free_port(), free_port()) for _ in range(NODES)]
        self.address = f"127.0.0.1:{self.ports[0][0]}"
        self.env = {**os.environ, "HOME": str(home), "XDG_STATE_HOME": str(home), "RINGRIFT_AGENTS": self.address}
        self.env |= {"RINGRIFT_CLUSTER_AUTH_TOKEN": SECRET, "RINGRIFT_P2P_DISK_CRITICAL_THRESHOLD": "100"}

    @contextlib.contextmanager
    def agent(self, programs, number, disk="disk", *flags):
        http, swim, raft = self.ports[number]
        command = [programs / "ringrift-agent", f"--node-id=n{number}", f"--data-dir={self.home}/{disk}{number}"]
        command += [f"--listen=127.0.0.1:{http}", f"--swim-port={swim}", f"--raft-port={raft}", "--log=error"]
        command += [f"--join={self.address}"] if number else []
        with subprocess.Popen([*command, *(flags or ["--slots=2"])], env=self.env) as agent:
            try:
                yield
            finally:
                agent.terminate()

    @contextlib.contextmanager
    def running(self, programs, disk="disk", count=NODES):
        with contextlib.ExitStack() as agents:
            for number in range(count):
                agents.enter_context(self.agent(programs, number, disk))
            self.wait("status", lambda it: it["status"]["leader_id"] and it["status"]["voters_alive"] == count)
            yield

    def type(self, words, *more, programs=None):
        cli = (programs or self.release.programs) / "ringrift"
        return run(cli, *words.split(), *more, env=self.env, cwd=self.home)

    def get(self, words):
        text = self.type(f"--json {words}")
        return [json.loads(line) for line in text.splitlines()] if "}\n{" in text else json.loads(text)

    def wait(self, words, condition):
        def holds():
            with contextlib.suppress(AssertionError):
                return condition(self.get(words))

        wait_for(words, SECONDS_MAX, holds)


@pytest.fixture
def cluster(tmp_path, release):
    return Cluster(tmp_path, release)


def leaves(value, path=""):
    if not isinstance(value, (dict, list)):
        return {path: value}
    members = value.items() if isinstance(value, dict) else enumerate(value)
    return {at: leaf for key, member in members for at, leaf in leaves(member, f"{path}/{key}").items()}


def short_run(release, kind):
    """The release's engine is not optimised. The command line of format 0 reads no manifests."""
    if release.format:
        example = (release.source / f"examples/{kind}.yaml").read_text()
        return re.sub(r"(nodes|pairsMax|pliesMax): \d+", r"\1: 20", example)
    a, b = ({"name": name, "argv": ["own"], "limit": {"nodes": 20}} for name in "ab")
    specs = {
        "gauntlet": {"candidate": a, "baselines": [b], "stop": {"pairs_min": 10, "pairs_max": 20}},
        "tournament": {"contestants": [a, b], "pairs": 4},
    }
    return json.dumps({"spec": {kind: specs[kind] | {"play": {"plies_max": 20}}}})


def store(cluster):
    """Leaves finished and active work behind. Returns the replies that must stay."""
    cluster.type("submit --run-id sweep --count 5 --wait -- sh -c", 'echo "{\\"index\\": $RINGRIFT_INDEX}"')
    questions = ["get sweep"]
    for kind in ["gauntlet", "tournament"]:
        (cluster.home / "short.yaml").write_text(short_run(cluster.release, kind))
        cluster.type(f"submit --run-id {kind} --wait --file short.yaml")
        questions.append(f"get {kind}")
    if cluster.release.format:
        (cluster.home / "blob").write_bytes(BLOB)
        (cluster.home / "digest").write_text(cluster.type("data put blob --name model"))
        (cluster.home / "reader").write_text(cluster.type("token create reader --role read"))
        questions += ["results sweep", "tasks sweep"]
    held = f"[ $RINGRIFT_INDEX -lt 3 ] || until [ -e {cluster.home}/go ]; do sleep 0.1; done"
    cluster.type("submit --run-id active --count 5 -- sh -c", held)
    cluster.wait("get active", lambda it: it["done"] == 3)
    return {question: leaves(cluster.get(question)) for question in questions}


def check(cluster, replies):
    for question, before in replies.items():
        now = leaves(cluster.get(question))
        before.pop("/log_index", None)
        # This text for people gained the contestants' limits with format 10.
        if cluster.release.format == 9 and question in ("get gauntlet", "get tournament"):
            del before["/command"]
        # And this one gained the confidence interval with format 9.
        if cluster.release.format == 0 and question == "get gauntlet":
            assert now["/message"].startswith(before.pop("/message").rpartition(",")[0])
        assert {path: now.get(path) for path in before} == before, question
    if cluster.release.format:
        cluster.type("data get", (cluster.home / "digest").read_text(), "copy")
        assert (cluster.home / "copy").read_bytes() == BLOB
        assert "active" in cluster.type("ls --token", (cluster.home / "reader").read_text())
    assert cluster.get("get active")["done"] == 3
    (cluster.home / "go").touch()
    cluster.wait("get active", lambda it: (it["phase"], it["done"]) == ("succeeded", 5))


@releases(since=9)
def test_data_directories_open_after_all_agents_have_stopped(release, cluster):
    with cluster.running(release.programs):
        replies = store(cluster)
    with cluster.running(CURRENT):
        check(cluster, replies)


@releases()
def test_a_backup_is_restored(release, cluster, tmp_path):
    with cluster.running(release.programs):
        replies = store(cluster)
        cluster.type("cluster backup backup")
    run(CURRENT / "ringrift-agent", "restore", "--from=backup", "--data-dir=new0", "--node-id=n0", cwd=tmp_path)
    # Backups of format 9 have no blobs.
    for data in tmp_path.glob("disk*/data") if release.format == 9 else []:
        shutil.copytree(data, tmp_path / data.parent.name.replace("disk", "new") / "data", dirs_exist_ok=True)
    with cluster.running(CURRENT, "new"):
        check(cluster, replies)


@releases(since=10)
def test_a_worker_keeps_its_leases_under_a_current_leader(release, cluster):
    leader = cluster.agent(CURRENT, 0, "disk", "--slots=0")
    with leader, cluster.agent(release.programs, 1, "disk", "--client", "--slots=2"):
        cluster.wait("status", lambda it: it["status"]["alive_peers"] == 2)
        task = f"echo $RINGRIFT_INDEX >>{cluster.home}/starts; [ $RINGRIFT_INDEX != 0 ] || sleep 35"
        cluster.type("submit --count 200 --wait -- sh -c", task, programs=CURRENT)
    assert sorted(map(int, (cluster.home / "starts").read_text().split())) == list(range(200))


@releases()
def test_the_examples_run(release, cluster):
    with cluster.running(CURRENT, count=1):
        for kind in ["job", "gauntlet", "tournament"]:
            example = release.source / f"examples/{kind}.yaml"
            # That path exists only in the image.
            example.write_text(example.read_text().replace("/bin/ringrift", str(CURRENT / "ringrift")))
            cluster.type(f"submit --run-id {kind} --wait --file", example, programs=CURRENT)
            assert cluster.get(f"get {kind}")["phase"] == "succeeded"


@releases(since=9)
@pytest.mark.parametrize("package", ["released", "current"])
def test_python_programs_run(release, cluster, package):
    project, programs = release.source / "clients/python", release.programs
    if package == "current":
        shutil.rmtree(project / "src")
        shutil.copytree(ROOT / "clients/python/src", project / "src")
        programs = CURRENT
    replacements = ASSUMED | UNPROMISED if package == "current" else ASSUMED
    for test in project.glob("tests/test_*.py"):
        for text, current in replacements.items():
            test.write_text(test.read_text().replace(text, current))
    env = cluster.env | {"PYTHONPATH": str(project / "src"), "CLI_UNDER_TEST": str(programs / "ringrift")}
    with cluster.running(CURRENT, count=1):
        modules = [f"tests.test_{name}" for name in PYTHON_TESTS[release.format]]
        run(sys.executable, "-m", "unittest", *modules, cwd=project, env=env, timeout=len(modules) * SECONDS_MAX)


def refused_flags(release, program, *command):
    text = run(release.programs / program, *command, "--help")
    for flag in re.findall(r"^ {2,6}(?:-\w, )?(--[\w-]+)", text, re.MULTILINE):
        # Hidden aliases count too. With `--help`, nothing is carried out.
        arguments = [CURRENT / program, *command, f"{flag}=1", "--help"]
        error = subprocess.run(arguments, check=False, capture_output=True, text=True).stderr
        if re.search("unexpected argument|unrecognized subcommand", error):
            yield " ".join([program, *command, flag])
    for name in re.findall(r"^  ([a-z-]+)  ", text.partition("Options:")[0], re.MULTILINE):
        if name != "help":
            yield from refused_flags(release, program, *command, name)


@pytest.mark.parametrize("release", [0], indirect=True)
@pytest.mark.parametrize("program", ["ringrift", "ringrift-agent", "ringrift-match"])
def test_flags_that_predate_the_listed_surface_are_accepted(release, program):
    assert list(refused_flags(release, program)) == []


if __name__ == "__main__":
    sys.exit(pytest.main([__file__, "--verbose", "--tb=short", "-p", "no:cacheprovider", *sys.argv[1:]]))
