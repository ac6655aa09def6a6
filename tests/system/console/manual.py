"""The examples in the operator's manual."""

import re
import textwrap

from page import ROOT


def example(page, heading, start):
    """Returns the only indented block of that section whose text begins with `start`."""
    text = (ROOT / "docs/operate" / page).read_text()
    section = text.split(f"# {heading}\n")[1].split("\n#")[0]
    blocks = map(textwrap.dedent, re.findall(r"(?:^    .*\n)+", section, re.M))
    block, = (block for block in blocks if block.startswith(start))
    return block


def recipe(provider, reader):
    """Returns the properties of "nodes" or of "console" for that identity provider."""
    return "".join(example("identity-providers.md", heading, "# " + reader)
                   for heading in ("All providers", provider))


def settings_of(properties):
    return dict(re.findall(r"^([a-z_.]+)=(.*)", properties.replace("\\\n", ""), re.M))
