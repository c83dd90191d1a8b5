"""A client of deploy_test.py, with the pool of urllib3, which `requests` uses too."""

import itertools
import os
import sys
import threading
import time

import urllib3

pool = urllib3.PoolManager(maxsize=4, retries=False)


def keep_calling(urls: list[str]) -> None:
    for url in itertools.cycle(urls):
        try:
            answer = pool.request("POST", url, headers={"Content-Type": "application/json"})
            os.write(1, b"200\n" if answer.status == 200 else answer.data)
        except urllib3.exceptions.NewConnectionError:
            pass
        except urllib3.exceptions.HTTPError as error:
            os.write(1, f"{error!r}\n".encode())
        time.sleep(0.01)


for _ in range(4):
    threading.Thread(target=keep_calling, args=[sys.argv[1:]]).start()
