"""The queries of all dashboards and alerts, and which names and labels they ask for."""

from __future__ import annotations

import dataclasses
import json
import pathlib
import re

from s3_server import S3Server

# What people choose in Grafana, and its own variables.
CHOSEN = {"$job": "chronikd", "$__rate_interval": "4s", "$topic": ".*", "$group": ".*",
          "$node": ".*"}


@dataclasses.dataclass
class Query:
    where: str          # "cluster.json: Brokers"
    text: str
    may_be_empty: bool  # while all is well

    @property
    def needs_bucket(self) -> bool:
        return "_remote" in self.text


@dataclasses.dataclass
class Selector:
    """What stands in a query for some series: name{label="value"}."""

    name: str
    labels: list[tuple[str, str, str]]

    def takes(self, name: str, labels: dict[str, str]) -> bool:
        def fits(label: str, operator: str, value: str) -> bool:
            given = labels.get(label, "")
            equal = re.fullmatch(value, given) is not None if "~" in operator else given == value
            return equal != operator.startswith("!")

        return name == self.name and all(fits(*wanted) for wanted in self.labels)


def settings_for(store: S3Server) -> dict[str, str]:
    """Of a node that has all metrics of tiered storage: the store issues temporary credentials."""
    return {"chronik.remote": store.url, "chronik.remote.credentials": "instance",
            "chronik.remote.credentials.endpoint": store.endpoint}


def of_boards(folder: pathlib.Path) -> list[Query]:
    found = []
    for path in sorted(folder.glob("*.json")):
        board = json.loads(path.read_text(encoding="utf-8"))
        for panel in board["panels"]:
            for target in panel["targets"]:
                text = target["expr"]
                for name, value in CHOSEN.items():
                    text = text.replace(name, value)
                found.append(Query("%s: %s" % (path.name, panel["title"]), text,
                                   "Empty while all is well" in panel["description"]))
    return found


def of_alerts(rules: str) -> list[Query]:
    """An alert is silent while all is well; what it looks at has to be there all the same."""
    names = re.findall(r"^  - alert: (.*)$", rules, re.M)
    texts = [json.loads(text) for text in re.findall(r"^    expr: (.*)$", rules, re.M)]
    return [Query(name, text, True) for name, text in zip(names, texts, strict=True)]


def selectors(query: str) -> list[Selector]:
    found = []
    for name, labels in re.findall(r"([a-zA-Z_]\w*)\{([^}]*)\}", query):
        wanted = re.findall(r'(\w+)(=~|!~|!=|=)"([^"]*)"', labels)
        found.append(Selector(name, wanted))
    return found
