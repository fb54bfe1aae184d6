"""A cluster backs up to Azurite, loses its disk, and is restored. $AZURITE is the path of Azurite's blob server."""

import base64
import email.utils
import hmac
import json
import os
import random
import shutil
import subprocess
import urllib.request

from machines import HTTP, Machine, network, wait_for

SEED = 1
ACCOUNT = "tester"
KEY = b"key of this test"
# The address of this process, as machine 0 reaches it.
HOST = "10.1.0.1"
ENDPOINT = f"http://{HOST}:10000/{ACCOUNT}"
STORE = ["--store", "az://fleet/lab", "--backups-kept", "1"]
# The largest is uploaded in three parts.
SIZES = [0, 1000, 17 << 20]


def create_container() -> bool:
    headers = {"x-ms-date": email.utils.formatdate(usegmt=True), "x-ms-version": "2021-08-06"}
    # Eleven standard headers are absent. The path names the account a second time.
    lines = ["PUT", *[""] * 11, *(f"{name}:{value}" for name, value in headers.items())]
    lines += [f"/{ACCOUNT}/{ACCOUNT}/fleet", "restype:container"]
    signature = base64.b64encode(hmac.digest(KEY, "\n".join(lines).encode(), "sha256")).decode()
    headers["Authorization"] = f"SharedKey {ACCOUNT}:{signature}"
    with HTTP.open(urllib.request.Request(f"{ENDPOINT}/fleet?restype=container", None, headers, method="PUT")) as reply:
        return reply.status == 201


def start(machine: Machine, *flags: str) -> None:
    machine.start_agent(*STORE, *flags)
    wait_for("the agent leads", lambda: machine.get("/cluster/store")["location"])


def back_up(machine: Machine) -> str:
    return json.loads(machine.ringrift("cluster", "backup", "--store", "--json"))["name"]


def backups() -> list[str]:
    command = ["ringrift-agent", "restore", *STORE[:2], "--list"]
    return subprocess.run(command, check=True, stdout=subprocess.PIPE, text=True, timeout=60).stdout.split()


def lose_and_restore(machine: Machine, samples: dict[str, bytes]) -> None:
    newest = back_up(machine)
    cluster = newest.split("/")[0]
    wait_for("older backups expire", lambda: [name for name in backups() if name.startswith(cluster)] == [newest])
    assert machine.get("/cluster/store")["problem"] is None
    machine.kill()
    shutil.rmtree(machine.folder / "data")
    start(machine, "--restore")
    machine.ringrift("get", "before")
    for digest, content in samples.items():
        copy = machine.folder / "copy"
        machine.ringrift("data", "get", digest, str(copy))
        assert copy.read_bytes() == content, digest
        copy.unlink()


for name in list(os.environ):
    if name.startswith("AZURE_") or name.lower().endswith("_proxy"):
        del os.environ[name]
key = base64.b64encode(KEY).decode()
os.environ.update(
    AZURITE_ACCOUNTS=f"{ACCOUNT}:{key}",
    AZURE_STORAGE_ACCOUNT_NAME=ACCOUNT,
    AZURE_STORAGE_ACCOUNT_KEY=key,
    AZURE_STORAGE_ENDPOINT=ENDPOINT,
    AZURE_ALLOW_HTTP="true",
)

with network(1) as (machine,):
    flags = ["--blobHost", HOST, "--inMemoryPersistence", "--disableTelemetry", "--skipApiVersionCheck", "--silent"]
    subprocess.Popen([os.environ["AZURITE"], *flags], cwd=machine.folder)
    wait_for("the container exists", create_container)

    doctor = ["ringrift", "doctor", "--json", "--local", "--no-tasks", "--", *STORE]
    report = json.loads(subprocess.run(doctor, stdout=subprocess.PIPE, cwd=machine.folder, timeout=60).stdout)
    assert [finding["status"] for finding in report["findings"] if finding["check"] == "store"] == ["ok"], report

    start(machine)
    machine.ringrift("submit", "--wait", "--run-id", "before", "--", "true")
    print("seed", SEED)
    chance = random.Random(SEED)
    samples = {}
    for size in SIZES:
        file = machine.folder / f"sample-{size}"
        file.write_bytes(chance.randbytes(size))
        samples[machine.ringrift("data", "put", str(file)).strip()] = file.read_bytes()
    back_up(machine)
    lose_and_restore(machine, samples)
    # The second restore uses the copies that the first has made inside the store.
    lose_and_restore(machine, samples)
    print(f"{len(samples)} blobs and a run came back from Azurite twice, and old backups expired")
