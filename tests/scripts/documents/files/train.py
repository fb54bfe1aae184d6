"""A program for the commands of the documents."""

import argparse
import json

parser = argparse.ArgumentParser()
parser.add_argument("--lr", type=float)
parser.add_argument("--batch", type=int, default=64)
parser.add_argument("--seed", type=int)
options = parser.parse_args()
print(json.dumps({"loss": options.lr * options.batch}))
