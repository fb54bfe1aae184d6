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

from .test_loop import WithFile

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
