"""The names of workloads. A full name is SUITE/WORKLOAD@PARAMETER=VALUE, with any number of
parameters. The workloads with real clients form the suite without a name."""
import importlib
import pathlib
import pkgutil

SUITES = [module.name for module in
          pkgutil.iter_modules([str(pathlib.Path(__file__).parents[1] / "suites")])]


def suite(name):
    return importlib.import_module(f"suites.{name}" if name else "comparison.real_clients").SUITE


def split(full_name):
    """Returns the names of the suite and of the workload, and the parameters."""
    path, at, parameters = full_name.partition("@")
    suite_name, _, name = (path + "/" * (path in SUITES)).rpartition("/")
    return suite_name, name, at + parameters


def find(full_name):
    suite_name, name, _ = split(full_name)
    return suite(suite_name).workloads[name]


def members(of, word):
    """Returns the names in a set, or the word itself."""
    return of.sets.get(word, word).split()


def locate(suite_name, name, parameters=""):
    """Returns the disk and the full name of a workload."""
    if suite_name:
        return "local", f"{suite_name}/{name}{parameters}"
    return "volume" if name.startswith("volume:") else "local", name.removeprefix("volume:")
