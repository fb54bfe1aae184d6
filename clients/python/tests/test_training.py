"""Trainings from a Python file, against the cluster that the environment names."""

import asyncio
import json
import math
import os
import subprocess
import sys
from pathlib import Path
from unittest import mock

import ringrift
from ringrift.spec import fresh_id

from .test_executor import wait_until
from .test_loop import WithFile
from .test_stream import STREAM

SECONDS_MAX = 180


class Trainings(WithFile):
    def setUp(self):
        super().setUp()
        self.client = ringrift.Client()
        path = mock.patch.dict(os.environ, PATH=f"{Path(os.environ['CLI_UNDER_TEST']).parent}:{os.environ['PATH']}")
        path.start()
        self.addCleanup(path.stop)

    def finished(self, settings, **initial):
        training = self.client.train(self.file, training_id=fresh_id("heap"), settings=settings, **initial)
        self.assertEqual(training.wait(timeout=SECONDS_MAX)["phase"], "complete")
        return training

    def type(self, *words, cwd=None):
        command = ["ringrift", *words]
        return subprocess.run(command, cwd=cwd or self.directory, capture_output=True, text=True, timeout=SECONDS_MAX)

    def test_a_divergence_ends_each_wait_and_retraining_goes_on(self):
        self.edit(('{"parts"', '{"loss": float("nan" if step.settings["lr"] > 1 else 1), "parts"'))
        training = self.client.training(name := fresh_id("heap"))
        for command in (["training", "start", self.file, "lr=1.5", "--id", name, "--wait"], ["wait", name]):
            ended = self.type(*command)
            self.assertIn(f"retrain {name} --from g0", ended.stdout + ended.stderr)
            self.assertEqual(ended.returncode, 4)
        with self.assertLogs("ringrift") as logs:
            self.assertEqual(training.wait(timeout=SECONDS_MAX)["diverged"], 1)
        self.assertIn("g1 has diverged", logs.output[-1])
        updated = self.type("training", "update", name, "lr=0.2")
        self.assertIn(f"training retrain {name} --from g0", updated.stderr)
        training.update(lr=0.1)
        training.retrain(0)
        self.assertEqual(training.wait(timeout=SECONDS_MAX)["champion"], 2)

    def test_on_policy_models_learn_only_from_the_games_of_their_parents(self):
        players = 'sorted({name for shard in step.window for name in shard.players}) == [f"g{step.generation - 1}"]'
        self.edit(("generations=2", "generations=3, on_policy=True"), ('{"parts"', f'{{"own": {players}, "parts"'))
        training = self.finished({})
        self.assertEqual([row["own"] for row in list(training.metrics())[1:]], [1, 1, 1])
        with self.assertRaisesRegex(ringrift.RingRiftError, "lag must be left out with on_policy"):
            training.update({"lag": 2})
        training.update({"on_policy": False}, generations=4)
        training.wait(timeout=SECONDS_MAX)
        self.assertEqual(list(training.metrics())[-1]["own"], 0)

    def test_a_file_in_a_subdirectory_has_its_project_but_no_ignored_files(self):
        self.edit(("import ctypes", "import ctypes, rules"), ("generations=2", "generations=1"))
        (self.directory / "rules.py").touch()
        self.assertRegex(self.type("training", "try", "project/loop.py").stderr, "(?s)--upload .*No module named")
        self.assertEqual(self.type("training", "try", "project/loop.py", "--upload=.").returncode, 0)
        training = self.finished({}, upload=self.directory)
        self.type("training", "update", training.training_id, "--code", "generations=2").check_returncode()
        training.update(code=self.file)
        self.assertEqual(training.wait(timeout=SECONDS_MAX)["champion"], 2)
        (self.directory / ".ringriftignore").write_text("rules.py")
        self.assertIn("No module named", self.type("training", "try", "project/loop.py", "--upload=.").stderr)

    def test_batches_give_the_games_and_the_verdict_of_single_calls(self):
        def gate(*edits):
            self.edit(("games=40", "games=40, players=3, gate='better'"), *edits)
            training = self.finished({"generations": 1, "gate.stop.pairs_max": 45})
            verdict = training.status()["generations"][1]["gate"]
            pairs = self.client._agents.get(f"/runs/{training.training_id}.g1.gate/games")["pairs"]
            return verdict, [pair["report"]["games"] for pair in pairs[: verdict["pairs"]]]

        body = "return [random.seed(seed) or match(seats, step) for seats, seed in zip(games, step.seeds)]"
        self.assertEqual(gate(), gate(("@loop.match", f"@loop.match(batch=14)\ndef many(games, step): {body}")))

    def test_a_stream_is_prepared_and_its_shards_name_their_models(self):
        self.file.write_text(STREAM.read_text().replace("generations=3", "generations=3, spec={'lag': 0}"))
        training = self.finished({})
        generations = training.status()["generations"]
        self.assertEqual([generation["players"][-1] for generation in generations[1:]], [0, 1, 2])
        self.assertEqual(generations[2]["players"], [0, 1])
        self.assertEqual(generations[3]["metrics"]["rows"], sum(generation["positions"] for generation in generations))
        self.assertIn(" g0,g1\n", self.type("training", "model", training.training_id, "g3", "--shards").stdout)
        self.assertIn("cannot be played again", self.type("training", "replay", training.training_id, "g2").stderr)

    def test_a_league_is_replayed_and_forked(self):
        league = "games_per_shard=10, league={'champion': 1, 'earlier': 2, 'baselines': {'random': 1}}"
        seen = '**{"-".join(it.players): it.games for it in step.window}'
        self.edit(
            ("games_per_shard=20", league + ", spec={'lag': 0}"),
            ("[model] * loop.players", "[model, step.opponent]"),
            ('{"parts"', f'{{{seen}, "all": sum(it.positions for it in step.window) / len(rows), "parts"'),
        )
        training = self.finished({})
        last, name = training.status()["generations"][2], training.training_id
        self.assertEqual(last["opponents"], {"g1": 1, "g0": 2, "random": 1})
        self.assertEqual([last["metrics"][it] for it in ("g1-g0", "g1-random", "all")], [10, 10, 1])
        self.assertIn("4 of 4 shards", self.type("training", "replay", name, "g2").stdout)

        fork = training.fork(fresh_id("fork"), 1, settings={"lr": 0.5, "generations": 1})
        metrics = fork.wait(timeout=SECONDS_MAX)["generations"][1]["metrics"]
        self.assertEqual((fork.model(0), metrics["lr"], metrics["parts"]), (training.model(1), 0.5, 6))
        new = fresh_id("new")
        self.type("training", "start", f"--fork={name}", f"--id={new}", "--init", "generations=1", "--wait")
        self.assertEqual(len(self.type("training", "model", new, "--shards").stdout.splitlines()), 12)
        training.enter(fork.model())
        self.assertEqual(training.wait(timeout=SECONDS_MAX)["champion_digest"], fork.model())

    def test_a_run_is_brought_waits_for_data_and_is_exported(self):
        source = self.finished({"generations": 1})
        model, state = (source.download(self.directory / name, state=name == "state") for name in ("model", "state"))
        shards = sorted(source.export(self.directory / "export").glob("g00001/shards/*"))
        lineage = self.type("training", "model", source.training_id, "--shards").stdout
        self.assertEqual(len(shards), len(lineage.splitlines()))
        head = "def train(model, step):\n"
        self.edit(
            (head, head + "    if step.generation == 1: return {'not_yet': True}\n"),
            ('{"parts"', '{"total": step.total_positions, "parts"'),
        )
        training = self.finished({}, model=model, state=state, games=shards, positions_before=1_000_000)
        first, second = training.status()["generations"][1:]
        self.assertEqual((first["model"], first["findings"]), (None, ["its trainer needed more games"]))
        self.assertGreater(second["metrics"]["total"], 1_000_000 + first["positions"] + second["positions"])
        self.assertGreater(second["metrics"]["parts"], source.status()["generations"][1]["metrics"]["parts"])
        self.assertEqual(training.replay(2, replace=True), [])
        training.drop_games(2, [0], "truncated")
        self.assertEqual([removal["shards"] for removal in training.status()["removals"]], [[0]])

    def test_curves_appear_while_the_trainer_runs_and_stay(self):
        go = self.directory / "go"
        wait = f"    while not os.path.exists({str(go)!r}): __import__('time').sleep(0.05)\n"
        self.edit(('    return {"parts"', f'{wait}    step.log(end=1)\n    return {{"parts"'))
        training = self.client.train(self.file, training_id=fresh_id("heap"))
        wait_until(lambda: "gain" in training.curves())
        self.assertIn("by step, so far", self.client.run(training.training_id).report())
        go.touch()
        status = training.wait(timeout=SECONDS_MAX)
        self.assertEqual(training.curves(1)["end"], {4 * status["generations"][1]["positions"]: 1})
        self.type("training", "metrics", training.training_id, "--tensorboard=logs").check_returncode()
        self.assertEqual(next(self.directory.glob("logs/*/events*")).read_bytes().count(b"step/end"), 2)

    def test_settings_and_code_change_and_the_metrics_stay(self):
        training = self.finished({"generations": 1})
        self.assertEqual(training.update(lr=0.25, games=50, generations=2), 1)
        training.wait(timeout=SECONDS_MAX)
        self.edit(('"crash": None', '"crash": None, "new": 5'), ('{"parts"', '{"new": step.settings["new"], "parts"'))
        training.update(code=self.file)
        training.retrain("g1")
        training.pause()
        self.assertEqual(training.wait(timeout=SECONDS_MAX)["phase"], "paused")
        training.resume()
        training.wait(timeout=SECONDS_MAX)

        rows = [row for row in training.metrics() if row["generation"] > 0]
        self.assertEqual(
            [[row.get(name) for name in ("lr", "play/games", "parts", "new")] for row in rows],
            [[0.1, 40, 3, None], [0.25, 50, 6, None], [0.25, 50, 6, 5]],
        )
        self.assertTrue(all(row["gain"] < 0 and math.isnan(row["diverged"]) for row in rows), rows)
        self.assertGreater(rows[-1]["score/random"], 0.5)
        self.assertEqual(training.spec(0)["settings"]["lr"], 0.1)
        self.assertRaisesRegex(ringrift.RingRiftError, "rl is none of", training.update, rl=1)
        self.assertRaisesRegex(ringrift.RingRiftError, "no model g9", training.model, 9)

    def test_a_crashed_trainer_resumes_and_gives_the_same_model(self):
        whole, crashed = self.finished({"generations": 1}), self.finished({"generations": 1, "crash": 2})
        self.assertIn("after part 2", self.client.run(f"{crashed.training_id}.g1.train").logs())
        self.assertEqual(crashed.model(), whole.model())

        async def gains():
            training = await ringrift.AsyncClient().training(crashed.training_id)
            return [row.get("gain") for row in await training.metrics()]

        self.assertEqual(asyncio.run(gains()), [row.get("gain") for row in whole.metrics()])

    def test_it_begins_with_a_model_and_games(self):
        self.edit(("@loop.init", ""), ("before=sum(model)", "before=sum(model), shards=len(step.window)"))
        for name, content in [("model/values.json", [1] * 20), *((f"old/{it}/games.json", [[it, 0]]) for it in (1, 2))]:
            (self.directory / name).parent.mkdir(parents=True)
            (self.directory / name).write_text(json.dumps(content))
        self.assertRaisesRegex(ringrift.RingRiftError, "@loop.init", self.client.train, self.file)
        shards = self.directory.glob("old/*")
        training = self.finished({"generations": 1}, model=self.directory / "model", games=shards)
        last = list(training.metrics())[-1]
        self.assertEqual((last["before"], last["shards"]), (20, 4))

    def test_a_champion_of_three_players_wins_a_gauntlet(self):
        self.edit(("games=40", "games=40, players=3"))
        self.finished({}).download(self.file.parent / "champion")
        command = ["ringrift", "gauntlet", "run", "--upload=.", "--players=3", "--elo1=100", "--seed=1"]
        command += [f"--runner={sys.executable} -m ringrift.loop serve loop.py", "--env=PYTHONPATH"]
        command += ["--candidate=new=champion@nodes=1", "--baseline=random=random@nodes=1"]
        ended = subprocess.run(command, cwd=self.file.parent, capture_output=True, text=True, timeout=SECONDS_MAX)
        self.assertIn("verdict: PROMOTE", ended.stdout, ended.stderr)
