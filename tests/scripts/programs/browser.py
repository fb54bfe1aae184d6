"""Opens and uses each page in Chromium: in both themes, on a phone, without scripts, and while the leader is killed.

`make browser` installs what this needs, and writes the pictures of the documents.
"""

from __future__ import annotations

import json
import os
import re
import subprocess
import sys
import tarfile
import tempfile
from pathlib import Path
from typing import Dict, List

from axe_playwright_python.sync_playwright import Axe
from playwright.sync_api import Browser, Page, expect, sync_playwright

import loops
from nodes import Agents, wait_for

CHROMIUM = "/usr/bin/chromium-headless-shell"
WAIT_SECONDS = 120
# The pictures of these pages go into the documents.
PICTURES = {"overview": "light", "gauntlet": "light", "training": "dark", "pair": "light", "node": "light"}
DRIVER = Path(__file__).resolve().parents[3] / "agent/tests/agent/gpus/nvml.c"
expect.set_options(timeout=30_000)


def typed(agents: Agents, *words: str) -> str:
    done = agents.type(*words)
    assert done.returncode in (0, 4), done
    return done.stdout.decode().strip()


def simulate_gpus(folder: Path) -> Dict[str, str]:
    """Returns the settings that give each agent two GPUs and a price. The driver reads its files in the working directory."""
    subprocess.run(["cc", "-shared", "-fPIC", "-o", folder / "libnvidia-ml.so.1", DRIVER], check=True)
    loads = {"GPU-5f2b81c0": "93 18400", "GPU-a07c33d1": "61 9200"}
    cards = [f"0:{place} {card} 24564 ok NVIDIA GeForce RTX 4090\n" for place, card in enumerate(loads)]
    (folder / "cards").write_text("".join(cards))
    for card, load in loads.items():
        (folder / f"load-{card}").write_text(load)
    os.chdir(folder)
    return {"LD_LIBRARY_PATH": str(folder), "RINGRIFT_PRICE": "0.8"}


def fill(agents: Agents, hexzero: str) -> Dict[str, str]:
    """Gives the cluster runs of each kind. Returns the path of each page."""
    post, run = agents.client._agents.post, agents.client.run
    on_gpu = ["--gpus=1", "--label=name=n2", "--scratch"]
    typed(agents, "submit", "--run-id=pretrain", *on_gpu, "--", "sleep", "3600")
    typed(agents, "submit", "--run-id=plot", *on_gpu, "--output=plot.html", "--", "sh", "-c", "sleep 20; echo '<b>loss</b>' > plot.html")
    players = [f"--contestant=n{nodes}=own@nodes={nodes}" for nodes in (50, 200, 800)]
    typed(agents, "tournament", "run", "--run-id=cup-7", "--pairs=8", *players)
    spec = {
        "generations": 8,
        "lag": 0,
        "initial": {"program": {"argv": [hexzero, "init"]}},
        "generation": {"games": 384, "games_per_shard": 128},
        "play": {"argv": [hexzero, "play"], "resources": {"gpus": 1}},
        "window": {"positions_min": 40_000, "positions_max": 40_000},
        "train": {"argv": [hexzero, "train"], "resources": {"gpus": 1}},
        "gate": {"limit": {"nodes": 16}, "play": {"runner": {"argv": [hexzero, "pair"]}}, "stop": {"elo1_milli": 80_000, "pairs_max": 64}},
        "rating": {"pairs": 32, "back": [1]},
    }
    post("/trainings", {"training_id": "hex", "spec": spec})
    assert run("hex").wait(timeout=WAIT_SECONDS)["phase"] == "succeeded"
    post("/trainings/hex/match", {"run_id": "hex-match", "model": 8, "other": "hex", "other_model": 0, "pairs": 1})
    loops.coin_gauntlet(agents, "nightly-212", 14, elo1_milli=15_000, pairs_max=10_000)
    wait_for("the gauntlet has some pairs", WAIT_SECONDS, lambda: run("nightly-212").status()["done"] > 400)
    run("nightly-212").update(suspended=True)
    colors = "".join(f"\\033[3{n}m{n}\\033[0;4{n}m{n}\\033[0;1;9{n}m{n}\\033[0m " for n in range(8))
    broken = f"printf '\\033[2mloading\\033[0m {colors}\\n'; "
    broken += '[ $RINGRIFT_INDEX != 3 ] || { echo "CUDA out of memory" >&2; exit 1; }; echo "{\\"loss\\": 0.$RINGRIFT_INDEX}"'
    typed(agents, "submit", "--wait", "--run-id=sweep", "--count=8", "--", "sh", "-c", broken)
    metrics = ", ".join(f'\\"metric_{number}\\": $RINGRIFT_INDEX.123456789' for number in range(20))
    typed(agents, "submit", "--wait", "--run-id=wide", "--count=60", "--", "sh", "-c", f'echo "{{{metrics}}}"')
    engine, parameter = {"argv": ["own"], "limit": {"nodes": 1}}, {"name": "Knight", "start": 250, "min": 0, "max": 900}
    post("/optimizations", {"optimization_id": "tune", "spec": {"engine": engine, "parameters": [parameter], "pairs": 1_000, "resources": {"gpus": 8}}})
    post("/optimizations/tune/orders", {"action": "pause"})
    typed(agents, "submit", "--run-id=big-eval", "--gpus=8", "--", "true")
    typed(agents, "submit", "--run-id=selfplay", "--count=1000", "--parallelism=2", "--", "sleep", "1")
    run("hex-match").wait(timeout=WAIT_SECONDS)
    run("plot").wait(timeout=WAIT_SECONDS)
    runs = {"gauntlet": "nightly-212", "tournament": "cup-7", "training": "hex", "job": "sweep", "pair": "cup-7/pairs/2/0", "stones": "hex-match/pairs/0/0"}
    runs.update(results="wide", failures="sweep?error=3", optimization="tune")
    pages = {name: f"/ui/{name}" for name in ("runs", "trainings", "ratings", "nodes", "usage", "events")}
    others = {"overview": "/dashboard", "queues": "/work_queue", "task": "/ui/work/sweep/3", "waiting": "/ui/work/big-eval/0", "question": "/ui/do/drain/n2"}
    others.update(rollback="/ui/do/rollback/hex", node="/ui/nodes/n2?last=10m", load="/ui/work/plot/0")
    return {**pages, **others, **{name: f"/ui/runs/{path}" for name, path in runs.items()}}


def examine(page: Page, name: str, pictures: Path, documents: Path) -> List[str]:
    """The findings of axe-core, and whether the page is wider than its window."""
    found = []
    for theme, width in [("light", 1_280), ("dark", 1_280), ("light", 360)]:
        page.emulate_media(color_scheme=theme)
        page.set_viewport_size({"width": width, "height": 900})
        where = f"{name}-{theme}-{width}"
        found += [f"{where}: {it['id']}: {it['nodes'][0]['html'][:200]}" for it in Axe().run(page).response["violations"]]
        if page.evaluate("document.documentElement.scrollWidth") > width:
            found.append(f"{where}: it scrolls sideways")
        page.screenshot(path=pictures / f"{where}.png", full_page=True)
        if PICTURES.get(name) == theme and width > 360:
            page.screenshot(path=documents / f"{name}.png")
    return found


def use(page: Page, agents: Agents, base: str) -> None:
    """Searches and acts by links and forms alone."""
    def act(button: str, **fields: str) -> None:
        page.get_by_role("link", name=f"{button}…").last.click()
        for label, value in fields.items():
            page.get_by_label(label).fill(value)
        page.get_by_role("button", name=button).press("Enter")

    page.goto(f"{base}/ui/runs/wide")
    for _ in range(2):
        page.get_by_role("link", name="metric_9").click()
    expect(page.locator("[aria-sort=descending]")).to_be_in_viewport()
    expect(page.locator("tbody th").first).to_have_text("59")
    page.get_by_role("link", name="Next").click()
    expect(page.locator("tbody th").first).to_have_text("9")
    with page.expect_download() as download:
        page.get_by_role("link", name="Results as CSV").click()
    assert download.value.path().read_text().strip() == typed(agents, "results", "wide", "--csv")
    page.goto(f"{base}/ui/work/plot/0")
    with page.expect_download() as download:
        page.get_by_role("link", name="plot-0").click()
    with tarfile.open(download.value.path()) as outputs:
        assert (download.value.suggested_filename, outputs.getnames()) == ("plot-0.tar", ["plot.html"])
    page.goto(f"{base}/ui/runs/hex")
    page.get_by_role("link", name="g8", exact=True).click()
    expect(page.locator("tbody")).to_contain_text("hex.g8.train")
    page.goto(f"{base}/runs")
    expect(page.get_by_role("link", name="hex", exact=True)).to_be_visible()
    expect(page.locator("tbody")).not_to_contain_text("hex.g8.train")
    page.get_by_label("Search").fill("sweep/3")
    page.keyboard.press("Enter")
    expect(page.locator("pre").first).to_contain_text("CUDA out of memory")
    act("Retry what failed")
    expect(page).to_have_url(f"{base}/ui/runs/sweep")
    page.goto(f"{base}/ui/runs/big-eval")
    act("Set the priority", Priority="77")
    expect(page.locator("main")).to_contain_text("priority 77")
    act("Cancel")
    expect(page.locator("h1")).to_contain_text("Cancelled")
    page.get_by_role("link", name="Nodes").click()
    act("Drain", Reason="new driver")
    expect(page.locator("tbody")).to_contain_text("new driver")
    act("Use again")
    expect(page.locator("tbody")).not_to_contain_text("new driver")
    page.get_by_role("link", name="Ratings").click()
    page.get_by_role("link", name="chess").click()
    page.get_by_label("Player", exact=True).fill("n50")
    page.get_by_label("Other player").fill("n800")
    page.keyboard.press("Enter")
    expect(page.locator("dd").first).to_contain_text(re.compile(r"^−\d+ ± \d+ Elo n50 is stronger than n800"))
    page.goto(f"{base}/ui/runs/hex")
    act("Roll back", Model="0", Reason="bad data")
    expect(page.locator("h1")).to_contain_text("The first model")
    expect(page.locator("tbody").last).to_contain_text("bad data")
    page.goto(f"{base}/ui/runs/cup-7/pairs/2/0")
    page.get_by_role("link", name="Start").click()
    expect(page.get_by_role("img")).to_have_count(32)
    kinds = {event["kind"] for event in agents.client._agents.get("/events?max=1000")["events"] if event.get("by") == "secret"}
    assert {"run_retried", "run_changed", "node_drained", "node_resumed"} <= kinds, kinds


def stay_live(page: Page, agents: Agents) -> None:
    """One page is open at a follower, and one at the leader. Neither is loaded again."""
    leader = int(agents.client.status()["leader_id"][1:])
    at_leader = page.context.new_page()
    for each, number in [(page, (leader + 1) % 3), (at_leader, leader)]:
        each.goto(f"http://{agents.addresses[number]}/ui/runs/selfplay")
        each.evaluate("window.isSame = true")
    page.get_by_role("link", name="Report").focus()
    expect(page.locator("h1")).not_to_have_text(page.locator("h1").inner_text())
    expect(page.get_by_role("link", name="Report")).to_be_focused()
    agents.running[leader].kill()
    expect(page.get_by_role("status")).to_contain_text("The leader changed")
    expect(page.locator("h1")).not_to_have_text(page.locator("h1").inner_text())
    expect(at_leader.locator("#lost")).to_be_visible()
    agents.kill_and_restart(leader, 0)
    expect(at_leader.locator("#lost")).to_be_hidden()
    expect(at_leader.locator("h1")).not_to_have_text(at_leader.locator("h1").inner_text())
    assert page.evaluate("window.isSame") and at_leader.evaluate("window.isSame")


def reports(browser: Browser, agents: Agents, pictures: Path) -> List[str]:
    page, found = browser.new_context(offline=True).new_page(), []
    for run in ("nightly-212", "hex"):
        for form in ("png", "svg", "html"):
            typed(agents, "report", run, "-o", str(pictures / f"{run}.{form}"))
        page.goto((pictures / f"{run}.svg").as_uri())
        expect(page.locator("path.data")).to_be_visible()
        page.goto((pictures / f"{run}.html").as_uri())
        expect(page.get_by_role("img").first).to_be_visible()
        found += examine(page, f"report-{run}", pictures, pictures)
    page.set_content(agents.client.run("nightly-212")._repr_html_())
    expect(page.frame_locator("iframe").locator("h1")).to_contain_text("Not decided yet")
    return found


def main() -> None:
    if len(sys.argv) != 4:
        raise SystemExit("usage: browser.py HEXZERO FOLDER_FOR_ALL_PICTURES FOLDER_FOR_THOSE_OF_THE_DOCUMENTS")
    hexzero, pictures, documents = (Path(word).resolve() for word in sys.argv[1:])
    pictures.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(prefix="pages") as folder, Agents(Path(folder), simulate_gpus(Path(folder))) as agents, sync_playwright() as playwright:
        browser, base = playwright.chromium.launch(executable_path=CHROMIUM), f"http://{agents.addresses[1]}"
        page, complaints = browser.new_context().new_page(), []
        page.on("console", lambda message: complaints.append(message.text))
        page.on("pageerror", lambda error: complaints.append(str(error)))
        page.goto(base)
        found = examine(page, "stranger", pictures, documents)
        page.goto(json.loads(typed(agents, "--json", "ui", "--print"))["url"])
        expect(page.locator("main")).to_contain_text("Start your first run")
        found += examine(page, "empty", pictures, documents)
        paths = fill(agents, str(hexzero))
        for name, path in paths.items():
            reply = page.goto(base + path)
            assert reply and reply.status == 200, (path, page.inner_text("main"))
            found += examine(page, name, pictures, documents)
        found += reports(browser, agents, pictures) + complaints
        print(f"{len(paths) + 4} pages in two themes and on a phone: {len(found)} findings", *found, sep="\n", flush=True)
        use(browser.new_context(java_script_enabled=False, storage_state=page.context.storage_state()).new_page(), agents, base)
        print("sorting, paging, downloads, search, retry, priority, cancel, drain, comparison, rollback and the board work without scripts", flush=True)
        stay_live(page, agents)
        print("open pages told of the killed leader, and went on by themselves")
    sys.exit(1 if found else 0)


if __name__ == "__main__":
    main()
