"""Counts the tests in a file of `ctest --output-junit`.

Usage: test_results.py FILE
The first line is "PASSED FAILED". Each further line names a skipped test, with its reason.
"""

import re
import sys
from xml.etree import ElementTree


def main(file: str) -> None:
    passed, failed, skipped = 0, 0, []
    for test in ElementTree.parse(file).iter("testcase"):
        if test.get("status") == "run":
            passed += 1
        # CTest also calls a test skipped if its program is missing. That is a failure.
        elif test.find("skipped[@message='SKIP_REGULAR_EXPRESSION_MATCHED']") is not None:
            reason = re.search(r": skipped: (.*)", test.findtext("system-out", ""))
            skipped.append(f"{test.get('name')} ({reason[1] if reason else 'see its output'})")
        else:
            failed += 1
    print(f"{passed} {failed}", *skipped, sep="\n")


if __name__ == "__main__":
    main(sys.argv[1])
