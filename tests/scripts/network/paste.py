"""The manual's way from an installed head to a laptop and empty machines, which have only outbound TCP behind NAT."""

import os
import re
import shlex
import shutil
import signal
import subprocess
from pathlib import Path

from machines import HEAD, ROOT, blocks, hide_behind_nat, network, read_page, shell, wait_for

LIBRARIES = ROOT / "packaging/image/libraries"
TUTORIAL = "docs/tutorials/rented.md"
TOOLS = ["sh", "curl", "cat", "chmod", "id", "mkdir", "mv", "rm", "sleep", "uname"]
WAIT_IN_PYTHON = "import ringrift; print(ringrift.Client().run('later').wait(progress=True)['phase'])"


def empty(machine):
    """Makes a root directory with a shell and curl. The programs under test are not static, and get their libraries."""
    root = machine.folder / "root"
    tools = [shutil.which(tool) for tool in TOOLS]
    needed = subprocess.check_output([LIBRARIES, *tools, shutil.which("ringrift-agent")], text=True)
    for line in needed.splitlines():
        path, library = line.split("=", 1)
        (root / path[1:]).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(library, root / path[1:])
    for directory in ["bin", "dev", "etc", "proc", "root", "sys", "tmp"]:
        (root / directory).mkdir()
    for tool in tools:
        shutil.copy(tool, root / "bin")
    (root / "etc/passwd").write_text("root:x:0:0::/root:/bin/sh\n")
    (root / "etc/hosts").write_text(f"{HEAD} head\n")


def inside(machine, name, script):
    """A command that runs the script in that root directory. As under cloud-init, it has no HOME."""
    mounts = "for kind in dev proc sys; do mount --rbind /$kind root/$kind; done"
    env = f"env -i PATH=/bin RINGRIFT_P2P_DISK_CRITICAL_THRESHOLD=100 {shutil.which('chroot')}"
    outer = f"hostname {name}; {mounts}; exec {env} root sh -c {shlex.quote(script)}"
    return f"exec unshare --mount --uts sh -ec {shlex.quote(outer)}"


def on_terminal(script):
    command = shlex.quote(f"stty cols 400 rows 40; {script}")
    return f"TERM=xterm exec script --quiet --return --command {command} /dev/null"


def printed_line(head, block):
    output = head.run(on_terminal(block.commands))
    block.check(output)
    return re.search(r"On the other machine, run:\s+(.*?)\s*$", output, re.MULTILINE)[1]


def stop(process):
    os.killpg(process.pid, signal.SIGTERM)

    def has_ended():
        process.poll()
        return subprocess.run(["pgrep", "-s", str(process.pid), "-r", "R,S,D"], capture_output=True).returncode == 1

    wait_for("its processes end", has_ended)


def makes_an_output(laptop, name):
    def node():
        return re.search(rf"(?<=^ ){name}\S*", laptop.run("ringrift nodes"), re.MULTILINE)

    wait_for(f"{name} offers its slots", node)
    task = """sh -c 'cat /proc/self/environ >"$0"' ringrift-output:env"""
    laptop.run(f"""ringrift submit --wait --scratch --run-id {name} --label ringrift.dev/node={node()[0]} -- {task}
        ringrift outputs {name} {name}""")
    environment = next((laptop.folder / name).rglob("env")).read_text()
    assert f"RINGRIFT_RUN={name}" in environment and "rrt_" not in environment, environment


def six_commands(head, box, laptop):
    start, invite, create, submit = read_page(TUTORIAL)
    agent = head.begin(f"exec {start.commands}")
    wait_for("the head is ready", lambda: "ready" in head.log())
    join = printed_line(head, invite)
    box.begin(inside(box, "box", join))
    login = printed_line(head, create)
    laptop.run(login)
    output = laptop.run(submit.commands)
    submit.check(output)
    assert re.search("^box$", output, re.MULTILINE)

    typed = [start.commands, invite.commands, join, create.commands, login, submit.commands]
    assert not re.search(r"\bnat\b|voter|advertise", " ".join(typed))
    secret = (head.folder / ".local/state/ringrift/token").read_text().strip()
    assert subprocess.run(["grep", "-rqsF", secret, box.folder, laptop.folder]).returncode == 1
    return agent, join


def refusals(head, stranger, line):
    """None of them leaves a program behind."""
    other_key = re.sub(r"sha256//\S+", f"sha256//{'A' * 43}=", line)
    assert "(90)" in stranger.run(inside(stranger, "stranger", other_key))
    token = head.run("ringrift ca invite --name gone 2>/dev/null; ringrift token revoke gone >/dev/null 2>&1").strip()
    revoked = re.sub(r"rrt_\w+", token, line).replace(HEAD, "head")
    assert "was revoked" in stranger.run(inside(stranger, "stranger", revoked), status=1)
    assert not list(stranger.folder.rglob("ringrift-agent*"))


def other_architecture(head, machine, line):
    uname = machine.folder / "root/bin/uname"
    uname.write_text('#!/bin/sh\ncase $1 in -s) echo Linux ;; -m) echo s390x ;; esac\n')
    said = machine.run(inside(machine, "big", line), status=1)
    directory = Path(re.search(r"has no ringrift-agent for s390x.* into (\S+) on ", said)[1])
    directory.mkdir(parents=True)
    (directory / "ringrift-agent").write_text('#!/bin/sh\necho "built for s390x: $*"\n')
    said = machine.run(inside(machine, "big", f"{line} -s -- --slots 3"))
    assert f"built for s390x: --join {HEAD}:8770 --slots 3" in said and "will play no games" in said, said
    shutil.copy(shutil.which("uname"), uname)


def start_up_command(head, agent, machine, laptop, line):
    """A machine boots while the head is off for an upgrade. Then it boots again after the token has ended."""
    stop(agent)
    shell(f"ip -n {machine.name} route add unreachable {HEAD}")
    assert machine.run(inside(machine, "fleet", f"sleep() {{ :; }}; {line}"), status=1).count("(7)") == 11
    booted = machine.begin(inside(machine, "fleet", line))
    wait_for("curl finds no head", lambda: "(7)" in machine.log())
    shell(f"ip -n {machine.name} route delete unreachable {HEAD}")
    upgraded = head.folder / "ringrift-agent"
    shell(f"strip -o {upgraded} {shutil.which('ringrift-agent')}")
    head.begin("exec ./" + blocks(TUTORIAL, "sh head")[0])
    wait_for("the head is ready", lambda: "ready" in head.log())
    makes_an_output(laptop, "fleet")
    fetched = machine.folder / "root/root/.local/share/ringrift" / os.uname().machine / upgraded.name
    assert fetched.read_bytes() == upgraded.read_bytes()
    stop(booted)
    head.run("ringrift token revoke fleet")
    booted = machine.begin(inside(machine, "fleet", line))
    wait_for("the machine is back", lambda: "ready" in machine.log())
    stop(booted)


def documented_commands(head, machine, laptop):
    """The other commands of the manual that join with a token."""
    autoscale = (ROOT / "docs/operations/autoscale.md").read_text()
    slurm = re.search(r"^exec ringrift-agent .*\n.*", autoscale, re.MULTILINE)[0]
    token = head.run("ringrift ca invite --reusable 2>/dev/null").strip()
    line = head.run("ringrift ca invite --reusable --command --address head 2>/dev/null").strip()
    (machine.folder / "join.token").write_text(token)
    commands = {
        "node": blocks("docs/operations/security.md", "sh node")[0],
        "slurm": f"end=4000000000; export RINGRIFT_JOIN_TOKEN={token}; {slurm.replace('/tmp/', '')}",
        "sky": f"JOIN_LINE={shlex.quote(line)}; " + re.search("^run: (.*)", autoscale, re.MULTILINE)[1],
    }
    for name, command in commands.items():
        process = machine.begin(f"export RINGRIFT_NODE_ID={name} XDG_STATE_HOME=$PWD/{name}; {command}")
        makes_an_output(laptop, name)
        stop(process)


def fall_asleep(head, sleeper):
    """Begins waits on a laptop, and cuts it off. Returns those that must outlast that, and those that must not."""
    sleeper.run(head.run("ringrift token create sleeper --role submit --command 2>/dev/null"))
    sleeper.run("ringrift submit --run-id later --label later=yes -- true")
    patient = [
        on_terminal("ringrift wait later"),
        "ringrift wait later --reconnect-timeout never",
        on_terminal(f"python3 -c {shlex.quote(WAIT_IN_PYTHON)}"),
        f"python3 -c {shlex.quote('import sys; sys.modules.update(ipykernel=sys); ' + WAIT_IN_PYTHON)}",
    ]
    scripts = [*patient, "ringrift wait later", f"python3 -c {shlex.quote(WAIT_IN_PYTHON)}"]
    waits = [sleeper.begin(script, f"wait{number}") for number, script in enumerate(scripts)]
    logs = [sleeper.folder / f"wait{number}" for number in range(len(scripts))]
    wait_for("all wait", lambda: all("later=yes" in log.read_text() for log in logs))
    shell(f"ip -n {sleeper.name} route delete default")
    return waits[: len(patient)], waits[len(patient) :]


def wake_up(head, sleeper, machine, patient, impatient):
    assert [process.wait(timeout=180) for process in impatient] == [3, 1]
    wait_for("the terminal has been told", lambda: "still trying" in (sleeper.folder / "wait0").read_text())
    line = head.run("ringrift ca invite --command 2>/dev/null").strip()
    machine.begin(f"{line} -s -- --label later=yes")
    head.run("ringrift wait later")
    assert [process.poll() for process in patient] == [None] * len(patient)
    shell(f"ip -n {sleeper.name} route add default via {sleeper.address[:-1]}1")
    assert [process.wait(timeout=60) for process in patient] == [0] * len(patient)


with network(6) as (head, box, laptop, fleet, installed, sleeper):
    (head.folder / "hosts").write_text(f"127.0.0.1 localhost\n{HEAD} head\n")
    shell(f"mount --bind {head.folder}/hosts /etc/hosts")
    hide_behind_nat(head)
    empty(box)
    empty(fleet)
    agent, single_use = six_commands(head, box, laptop)
    waits = fall_asleep(head, sleeper)
    makes_an_output(laptop, "box")
    players = "--candidate new=own@nodes=2000 --baseline old=own@nodes=20"
    assert "verdict: PROMOTE" in laptop.run(f"ringrift gauntlet run --scratch --pairs-min 10 {players}")
    refusals(head, fleet, single_use)
    [invite] = blocks("docs/operations/deploy.md", "sh fleet")
    reusable = head.run(f"{invite.strip()} 2>/dev/null").strip()
    other_architecture(head, fleet, reusable)
    start_up_command(head, agent, fleet, laptop, reusable)
    documented_commands(head, installed, laptop)
    wake_up(head, sleeper, installed, *waits)
    print("each line joined, and each wait that should outlast the sleep did")
