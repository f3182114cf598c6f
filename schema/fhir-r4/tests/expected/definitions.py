"""The official package of FHIR R4, and the FHIRPath that its search parameters use."""

import json
import pathlib
import re
from decimal import Decimal

TOKENS = re.compile(
    r"\s*(?:(?P<text>'[^']*')|(?P<number>\d+)|(?P<name>%?[A-Za-z_]\w*)|(?P<sign>!=|[=|().,\[\]]))"
)


class Package:
    """Definitions and examples."""

    def __init__(self, folder):
        self.elements, self.base, self.parameters, self.examples = {}, {}, {}, {}
        searches = {}
        for path in sorted(pathlib.Path(folder).glob("*.json")):
            resource = json.loads(path.read_text(encoding="utf-8"), parse_float=Decimal)
            kind = resource.get("resourceType")
            if not kind or "id" not in resource:
                continue
            if kind == "StructureDefinition" and resource.get("derivation") != "constraint":
                self.define(resource)
            is_official = "example" not in resource["id"]
            if kind == "SearchParameter" and is_official:
                searches[resource["url"]] = resource
            self.examples.setdefault(kind, {})[resource["id"]] = resource
        for search in searches.values():
            for base in search.get("base", []):
                self.parameters.setdefault(base, {})[search["code"]] = search
        self.searches = searches

    def define(self, definition):
        self.base[definition["type"]] = definition.get("baseDefinition", "").rsplit("/", 1)[-1]
        for element in definition.get("snapshot", {}).get("element", []):
            kinds = [kind["code"] for kind in element.get("type", [])]
            if "contentReference" in element:
                kinds = [element["contentReference"].split("#")[1]]
            elif kinds in (["BackboneElement"], ["Element"]) and "." in element["path"]:
                kinds = [element["path"]]
            self.elements[element["path"]] = kinds

    def children(self, node, name):
        """The elements of a node with this name, each with its type."""
        kind, value = node
        if not isinstance(value, dict):
            return []
        if (kinds := self.elements.get(f"{kind}.{name}")) is not None:
            found = [(kinds[0] if kinds else "", value.get(name))]
        else:
            kinds = self.elements.get(f"{kind}.{name}[x]", [])
            found = [(one, value.get(name + one[0].upper() + one[1:])) for one in kinds]
        nodes = []
        for one, child in found:
            one = one.rsplit(".", 1)[-1].lower() if one.startswith("http:") else one
            for item in child if isinstance(child, list) else [child]:
                if item is not None:
                    nodes.append((item["resourceType"] if one == "Resource" else one, item))
        return nodes

    def is_a(self, kind, name):
        """Whether a type is another or a special case of it: a canonical address is a uri."""
        while kind and kind.lower() != name.lower():
            kind = self.base.get(kind)
        return bool(kind)


class Expression:
    """The part of FHIRPath that search parameters use, read and evaluated in one go."""

    def __init__(self, package, text, resource):
        self.package, self.resource = package, resource
        self.tokens, at = [], 0
        while at < len(text.rstrip()):
            match = TOKENS.match(text, at)
            if not match:
                raise ValueError(text)
            self.tokens.append((match.lastgroup, match.group(match.lastgroup)))
            at = match.end()
        self.tokens.append(("end", ""))

    def of(self, nodes):
        result, at = self.both(nodes, 0)
        if self.tokens[at][0] != "end":
            raise ValueError(self.tokens)
        return result

    def both(self, nodes, at):
        left, at = self.equal(nodes, at)
        while self.tokens[at][1] == "and":
            right, at = self.equal(nodes, at + 1)
            left = [("boolean", truth(left) and truth(right))]
        return left, at

    def equal(self, nodes, at):
        left, at = self.typed(nodes, at)
        if self.tokens[at][1] in ("=", "!="):
            is_equal = self.tokens[at][1] == "="
            right, at = self.typed(nodes, at + 1)
            if not left or not right:
                return [], at
            left = [("boolean", ([v for _, v in left] == [v for _, v in right]) == is_equal)]
        return left, at

    def typed(self, nodes, at):
        left, at = self.union(nodes, at)
        while self.tokens[at][1] in ("as", "is"):
            keep = self.tokens[at][1] == "as"
            name = self.tokens[at + 1][1]
            same = [node for node in left if self.package.is_a(node[0], name)]
            left = same if keep else [("boolean", bool(same))] if left else []
            at += 2
        return left, at

    def union(self, nodes, at):
        left, at = self.path(nodes, at)
        while self.tokens[at][1] == "|":
            right, at = self.path(nodes, at + 1)
            left = left + right
        return left, at

    def path(self, nodes, at):
        kind, text = self.tokens[at]
        if text == "(":
            found, at = self.both(nodes, at + 1)
            at += 1
        elif kind in ("text", "number"):
            return [("string", text.strip("'"))], at + 1
        elif text in ("true", "false"):
            return [("boolean", text == "true")], at + 1
        elif (
            text == "%resource"
            or text == self.resource[0]
            or text in ("Resource", "DomainResource")
        ):
            found, at = [self.resource], at + 1
        else:
            found, at = self.step(nodes, at)
        while self.tokens[at][1] in (".", "["):
            if self.tokens[at][1] == "[":
                found, at = found[int(self.tokens[at + 1][1]) :][:1], at + 3
            else:
                found, at = self.step(found, at + 1)
        return found, at

    def step(self, nodes, at):
        name = self.tokens[at][1]
        if self.tokens[at + 1][1] != "(":
            return [
                child for node in nodes for child in self.package.children(node, name)
            ], at + 1
        at += 2
        if name == "where":
            kept, end = [], self.skip(at)
            for node in nodes:
                if truth(self.both([node], at)[0]):
                    kept.append(node)
            return kept, end + 1
        if name in ("as", "ofType"):
            wanted = self.tokens[at][1]
            return [node for node in nodes if self.package.is_a(node[0], wanted)], at + 2
        if name in ("extension", "hasExtension"):
            url = self.tokens[at][1].strip("'")
            found = [
                one
                for node in nodes
                for one in self.package.children(node, "extension")
                if one[1]["url"] == url
            ]
            return found if name == "extension" else [("boolean", bool(found))], at + 2
        if name == "exists":
            return [("boolean", bool(nodes))], at + 1
        if name == "resolve":
            return [one for node in nodes for one in self.resolve(node)], at + 1
        raise ValueError(name)

    def skip(self, at):
        depth = 1
        while depth:
            depth += {"(": 1, ")": -1}.get(self.tokens[at][1], 0)
            at += 1
        return at - 1

    def resolve(self, node):
        """What a reference leads to; only the type is looked at."""
        reference = node[1].get("reference", "") if isinstance(node[1], dict) else ""
        if reference.startswith("#"):
            inner = [
                one
                for one in self.resource[1].get("contained", [])
                if "#" + one["id"] == reference
            ]
            return [(one["resourceType"], one) for one in inner]
        match = re.search(r"(?:^|/)([A-Z]\w+)/[\w.-]+(?:/_history/[\w.-]+)?$", reference)
        return [(match.group(1), {})] if match else []


def truth(nodes):
    return bool(nodes) and nodes[0][1] is True
