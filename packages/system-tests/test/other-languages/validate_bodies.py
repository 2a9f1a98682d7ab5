"""Prints how recorded bodies differ from their schemas in the OpenAPI description."""
import json
import sys
from pathlib import Path

from openapi_schema_validator import OAS30Validator


def closed(part):
    """The description allows further fields, for later releases. This release must send none."""
    return {"additionalProperties": False, **part} if "properties" in part else part


recording = json.loads(Path(sys.argv[1]).read_text(), object_hook=closed)
for body in recording["bodies"]:
    validator = OAS30Validator({"allOf": [body["schema"]], "components": recording["components"]})
    for error in validator.iter_errors(body["value"]):
        print(body["name"], error.json_path, error.message)
