"""Rented machines, as agents on loopback with a directory each and default timeouts."""

import json
import os
import secrets
import shutil
import subprocess
import time

from ports import free_port


def wait_for(what, seconds, condition):
    deadline = time.monotonic() + seconds
    while not (found := condition()):
        if time.monotonic() > deadline:
            raise SystemExit(f"not within {seconds} s: {what}")
        time.sleep(1)
    return found


class Fleet:
    def __init__(self, programs, directory, flags):
        self.directory, self.flags = directory, flags
        self.machines, self.running = {}, {}
        self.environment = {
            "PATH": f"{programs}:/usr/bin:{os.environ['PATH']}",
            "HOME": str(directory),
            "RINGRIFT_CLUSTER_AUTH_TOKEN": secrets.token_hex(),
        }

    def addresses(self):
        return ",".join(f"127.0.0.1:{self.machines[name][0]}" for name in self.running)

    def rent(self, *flags):
        name = f"m{len(self.machines)}"
        self.machines[name] = [free_port() for _ in range(3)]
        self.start(name, *flags)
        wait_for(f"{name} joins", 120, lambda: name in self.nodes())
        return name

    def start(self, name, *flags):
        http, swim, raft = self.machines[name]
        command = f"ringrift-agent --node-id {name} --listen 127.0.0.1:{http} --swim-port {swim} --raft-port {raft}"
        command += " --slots 2 --cpus 2 --disk-limit 100"
        command += f" --join {self.addresses()}" if self.running else ""
        argv = [*command.split(), "--data-dir", self.directory / name, *self.flags, *flags]
        with (self.directory / f"{name}.log").open("ab") as log:
            self.running[name] = subprocess.Popen(argv, env=self.environment, stdout=log, stderr=log)

    def power_off(self, names, notice=0):
        agents = [self.running.pop(name) for name in names]
        for agent in agents:
            if notice:
                agent.terminate()
            try:
                agent.wait(notice)
            except subprocess.TimeoutExpired:
                agent.kill()
        for agent in agents:
            agent.wait()

    def reclaim(self, names, notice=0):
        self.power_off(names, notice)
        for name in names:
            # Supervisors may still be writing. No agent gets this directory again.
            shutil.rmtree(self.directory / name, ignore_errors=True)

    def cli(self, *arguments, check=True):
        argv = ["ringrift", "--agent", self.addresses(), *arguments]
        done = subprocess.run(argv, env=self.environment, capture_output=True, text=True, timeout=600)
        if check and done.returncode:
            raise SystemExit(f"{argv} failed: {done.stdout}{done.stderr}")
        return "" if done.returncode else done.stdout.strip()

    def read(self, command):
        return json.loads(self.cli("--json", command, check=False) or "{}")

    def nodes(self):
        return [node["node_id"] for node in self.read("nodes").get("nodes", [])]

    def voters(self):
        """Waits until three running machines vote."""

        def whole():
            voters = self.read("status").get("status", {}).get("voter_node_ids", [])
            return len(voters) == 3 and set(voters) <= set(self.running) and voters

        return wait_for("three living voters", 120, whole)

    def close(self):
        self.power_off(list(self.running))
