"""Machines join a head in a cloud, whose public address is not its own and passes only its HTTP port."""

import os
import re
import subprocess

from machines import SECRET, blocks, firewall, network, shell, wait_for

PUBLIC = "203.0.113.1"


def start(machine, *flags):
    own = ["--node-id", machine.name, "--data-dir", str(machine.folder / "data")]
    machine.spawn("ringrift-agent", *own, "--disk-limit", "100", "--slots", "1", *flags)


def start_sshd(machine):
    """Returns the command that logs in there."""
    at = machine.folder
    shell(f"""mkdir -p /run/sshd; cd {at}; ssh-keygen -qt ed25519 -N '' -f host; ssh-keygen -qt ed25519 -N '' -f user
        echo "{machine.address} $(cat host.pub)" >known""")
    (at / "server").write_text(
        f"HostKey {at}/host\nAuthorizedKeysFile {at}/user.pub\nStrictModes no\nUsePAM no\n"
        "PidFile none\nCompression no\n"
        f'ForceCommand cd {at} && HOME={at} exec sh -c "$SSH_ORIGINAL_COMMAND"\n'
    )
    machine.spawn("/usr/sbin/sshd", "-D", "-e", "-f", f"{at}/server")
    return f"ssh -F none -i {at}/user -oUserKnownHostsFile={at}/known -oHostName={machine.address}"


def makes_an_output(head, machine, name):
    wait_for(f"{name} offers its slot", lambda: name in head.ringrift("nodes"))
    task = ["sh", "-c", 'ip address | tee "$0"', "ringrift-output:where"]
    label = f"ringrift.dev/node={name}"
    head.ringrift("submit", "--wait", "--scratch", "--run-id", f"on-{name}", "--label", label, "--", *task)
    assert machine.address in head.ringrift("logs", "--stdout", f"on-{name}"), name
    head.ringrift("outputs", f"on-{name}", str(machine.folder / name))
    assert machine.address in next((machine.folder / name).rglob("where")).read_text(), name


def behind_nat(machines):
    head, invited, with_secret, walled, neighbour, stubborn = machines
    firewall(
        "ct status dnat accept",
        "ip saddr 10.1.4.2 accept",
        "ip daddr { 10.1.1.2, 10.1.2.2, 10.1.3.2, 10.1.5.2 } ct state new drop",
        "ip daddr 10.1.0.2 ct state new ip saddr != 10.1.5.2 drop",
    )
    head.start_agent("--slots", "0")
    wait_for("the head is healthy", lambda: head.get("/health"))
    token = head.ringrift("ca", "invite").strip()
    del os.environ["RINGRIFT_CLUSTER_AUTH_TOKEN"]
    start(invited, "--join", PUBLIC, "--join-token", token)
    os.environ["RINGRIFT_CLUSTER_AUTH_TOKEN"] = SECRET
    start(with_secret, "--join", PUBLIC)
    start(walled, "--join", PUBLIC, "--client", "--listen", f"{walled.address}:8770")
    start(neighbour, "--join", head.address, "--client", "--listen", f"{neighbour.address}:8770")
    for machine in (invited, with_secret, walled, neighbour):
        makes_an_output(head, machine, machine.name)
        assert (head.peer(machine)["link"] == "relay") == (machine is not neighbour), machine.name
    assert head.ringrift("doctor").count("its output was fetched") == 4

    # An explicit address stays, and `doctor` says that it does not work.
    start(stubborn, "--join", head.address, "--client", "--listen", "0.0.0.0:8770", "--advertise", stubborn.address)
    wait_for("m5 offers its slot", lambda: "m5" in head.ringrift("nodes"))
    command = ["ringrift", "--agent", head.address, "doctor", "--node", "m5"]
    report = subprocess.run(command, stdout=subprocess.PIPE, text=True, timeout=60, check=False)
    assert report.returncode == 1 and "its output cannot be fetched" in report.stdout, report.stdout
    for machine in machines:
        machine.kill()


def as_in_the_manual(head, second):
    """Two machines with the secret, whose ports are all open."""
    firewall()
    first_start = blocks("docs/operations/deploy.md", "sh gpu-1")[0]
    second_start = blocks("docs/operations/deploy.md", "sh gpu-2")[0].splitlines()[-1]
    for machine, command in ((head, first_start), (second, second_start)):
        command = command.replace("10.0.0.1", head.address).replace("10.0.0.2", second.address)
        variables = f"RINGRIFT_CLUSTER_AUTH_TOKEN={SECRET} RINGRIFT_NODE_ID=own-{machine.name}"
        machine.process = machine.begin(f"{variables} exec {command}")
    wait_for("the head is healthy", lambda: head.get("/health"))
    makes_an_output(head, second, f"own-{second.name}")
    head.kill()
    second.kill()


def over_ssh(head, box):
    firewall()
    shell(f"rm -r {head.folder}/data")
    ssh = ["--ssh-command", start_sshd(box), "--ssh", "root@box --slots 1 --disk-limit 100"]
    start(head, "--listen", "0.0.0.0:8770", "--advertise", PUBLIC, *ssh)
    wait_for("the head is healthy", lambda: head.get("/health"))
    makes_an_output(head, box, "box")
    # Several probes pass meanwhile.
    wait_for("the head has run for a while", lambda: head.get("/status")["uptime_seconds"] > 12)
    assert re.search("box +.*alive", head.ringrift("status")) and "WARN" not in head.log(), head.log()
    wait_for("the head has the machine's facts", lambda: head.get("/status")["peers"]["box"]["facts"], 30)


with network(6) as machines:
    shell(f"""nft 'add chain ip test in {{ type nat hook prerouting priority -100; }}'
        nft 'add chain ip test out {{ type nat hook postrouting priority 100; }}'
        nft add rule ip test in ip daddr {PUBLIC} tcp dport 8770 dnat to 10.1.0.2
        nft add rule ip test out ct status dnat masquerade""")
    behind_nat(machines)
    as_in_the_manual(machines[0], machines[2])
    over_ssh(machines[0], machines[1])
    print("each machine ran a task, and the head fetched its output")
