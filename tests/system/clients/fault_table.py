"""Judges the outcomes of fault_checks.py, and compares them with those of Apache Kafka.

Results map "CLIENT VERSION" and a situation to a cell. A cell counts the producers that were run,
those that had each symptom, and as "own SYMPTOM" those whose own requests explain the symptom.
Kafka's results are saved, so the comparison needs no Kafka."""

import itertools
import json
import pathlib
import re
from collections import Counter

import kafka_jars

KAFKA_RESULTS = pathlib.Path(__file__).with_name("faults_kafka_%s.json" % kafka_jars.VERSION)
SYMPTOMS = ("lost", "duplicated", "reordered", "failed")  # the most serious one first
# Kafka harms correct clients in these situations, so its outcome is no excuse for chronikd.
STRICT_SITUATIONS = ("outage", "refused first batch")
FAULTY_CLIENTS = ("sarama 1.45 ", "sarama 1.38 ", "kafkajs ", "@platformatic/kafka ")
REMEMBERED_BATCHES = 5  # by a broker, for each producer and partition


def symptoms(sent, delivered, logs):
    """Counts the records with each symptom. `logs` has the stored numbers of each partition."""
    stored = [number for log in logs for number in log]
    firsts = [[number for number in dict.fromkeys(log) if number in delivered] for log in logs]
    counts = {"lost": len(delivered - set(stored)),
              "duplicated": len(stored) - len(set(stored)),
              "reordered": sum(a > b for log in firsts for a, b in itertools.pairwise(log)),
              "failed": len(sent - delivered)}
    return {symptom: n for symptom, n in counts.items() if n}


def numbers_in(batch):
    return [int(value) for value in batch.values if value]


def taken_for_retries(batches, log):
    """Yields the records of each batch that has the sequence number of another, remembered one."""
    stored = {}
    for batch in batches:
        if batch[:3] in list(stored)[-REMEMBERED_BATCHES:] and stored[batch[:3]] != batch:
            yield from numbers_in(batch)
        elif set(numbers_in(batch)) <= set(log):
            stored.setdefault(batch[:3], batch)


def own_symptoms(delivered, logs, batches):
    """Returns the symptoms that a client would have had with any broker: it has reused a sequence
    number, or has sent the records out of order. `batches` has what it sent to each partition."""
    reused, inversions = set(), []
    for log, attempts in zip(logs, batches):
        reused.update(taken_for_retries(attempts, log))
        sent = [number for batch in attempts for number in numbers_in(batch)]
        firsts = [number for number in dict.fromkeys(log) if number in delivered]
        inversions += [a in sent and b in sent and sent.index(a) < sent.index(b)
                       for a, b in itertools.pairwise(firsts) if a > b]
    lost = delivered.difference(*logs)
    explained = {"lost": lost and lost <= reused, "reordered": inversions and all(inversions)}
    return [symptom for symptom, is_explained in explained.items() if is_explained]


def key_of(client):
    return client.name + " " + client.version


def cell_of(results, client, situation):
    return results.get(key_of(client), {}).get(situation)


def add(results, client, situation, found, own):
    cell = results.setdefault(key_of(client), {}).setdefault(situation, {})
    for name in ("producers", *found, *("own " + symptom for symptom in own)):
        cell[name] = cell.get(name, 0) + 1


def load(path):
    return json.loads(path.read_text()) if path.exists() else {}


def save(path, results, adds=False):
    """Replaces the saved cells that `results` has, or adds to them. Each cell is one line."""
    saved = load(path)
    for key, cells in results.items():
        row = saved.setdefault(key, {})
        for name, cell in cells.items():
            row[name] = Counter(row.get(name) if adds else None) + Counter(cell)
    path.write_text("{\n%s\n}\n" % ",\n".join(
        '  "%s": {\n%s\n  }' % (key, ",\n".join(
            '    "%s": %s' % (name, json.dumps(cell)) for name, cell in sorted(cells.items())))
        for key, cells in sorted(saved.items())))


def text_of(cell):
    if not cell:
        return "not run"
    n = cell["producers"]
    return ", ".join(name if cell[name] == n else "%s (%d/%d)" % (name, cell[name], n)
                     for name in SYMPTOMS if name in cell) or "ok"


def is_worse(ours, kafkas):
    """Returns true if our cell has a more serious symptom than any in Kafka's cell. A client that
    goes wrong with Kafka too has rare symptoms by chance, so half of its producers must agree.
    A symptom of less than a tenth of Kafka's producers does not excuse that many."""
    worse = itertools.takewhile(lambda name: 10 * kafkas.get(name, 0) < kafkas["producers"],
                                SYMPTOMS)
    needed = 1 if text_of(kafkas) == "ok" else ours["producers"] / 2
    return sum(ours.get(name, 0) for name in worse) >= needed


def without_races(key, cell):
    """The faulty clients cause some symptoms themselves, depending on their timing. Those count
    only if each of several producers has them, because the broker's answers may provoke them.
    A single producer cannot show that."""
    if not key.startswith(FAULTY_CLIENTS):
        return cell
    return {name: n if n == cell["producers"] > 1 else n - cell.get("own " + name, 0)
            for name, n in cell.items()}


def worse_than_kafka(results):
    """Describes each cell that is worse than Kafka's, or for which Kafka's result is missing."""
    kafka = load(KAFKA_RESULTS)
    return ["%s, %s: %s (Kafka: %s)" % (key, name, text_of(cell), text_of(theirs))
            for key, cells in results.items() for name, cell in cells.items()
            if not (theirs := kafka.get(key, {}).get(name))
            or is_worse(without_races(key, cell), theirs)]


def broken_promises(results):
    """Describes each cell of chronikd that must be ok, whatever Kafka does, and is not."""
    return ["%s, %s: %s (must be ok)" % (key, name, text_of(cell))
            for key, cells in results.items() if not key.startswith(FAULTY_CLIENTS)
            for name, cell in cells.items() if name in STRICT_SITUATIONS and text_of(cell) != "ok"]


def table(results, clients, checks, has_counts=True):
    """Returns Markdown in which clients with the same outcomes share a row."""
    names = [name for name, _ in checks]
    lines, rows = ["| | %s |" % " | ".join(names), "|---" * (len(names) + 1) + "|"], {}
    for client in clients:
        cells = " | ".join(text_of(cell_of(results, client, name)) for name in names)
        if not has_counts:
            cells = re.sub(r"\(\d+/\d+\)", "(some)", cells)
        library = client.name.rstrip(" .0123456789")  # An old client's name ends in its version.
        rows.setdefault(cells, []).append("%s %s" % (library, client.version))
    lines += ["| %s | %s |" % ("<br>".join(alike), cells) for cells, alike in rows.items()]
    return "\n".join(lines) + "\n"
