"""A headless Chromium that notes each request, and each message on its console."""

import base64
import hashlib
import json
import os
import subprocess
import tarfile

from selenium import webdriver
from selenium.webdriver.chrome.service import Service

from cluster import PATIENCE, wait_for

AXE = "4.10.3"
AXE_SHA256 = "880970c081707360e64f34cea25ff91892f5bc95675b0776925b9709dd8a68bb"
SIZES = {1280: 900, 390: 844}
# Returns the middle of the element to click on. `aimedAt` is that element until a click has hit it.
AIM = """
const found = [...document.querySelectorAll(arguments[0])]
  .find(one => one.checkVisibility() && one.innerText.includes(arguments[1]));
if (!found || found.closest('dialog')?.getAnimations().length) return null;
if (!('aimedAt' in window)) addEventListener('click', event => {
  if (window.aimedAt?.contains(event.target)) window.aimedAt = null;
  if (!window.aimedAt) return;
  event.preventDefault();
  event.stopPropagation();
}, true);
window.aimedAt = found;
found.scrollIntoView({block: 'nearest'});
const box = found.getClientRects()[0];
return {x: box.x + box.width / 2, y: box.y + box.height / 2};
"""


def axe_source(folder):
    """axe-core, by the npm client: of the version above, or it is an error."""
    path = os.path.join(folder, f"axe-{AXE}.min.js")
    if not os.path.exists(path):
        subprocess.run(["npm", "pack", "--silent", f"axe-core@{AXE}"], cwd=folder, check=True,
                       stdout=subprocess.DEVNULL)
        with tarfile.open(os.path.join(folder, f"axe-core-{AXE}.tgz")) as package:
            content = package.extractfile("package/axe.min.js").read()
        found = hashlib.sha256(content).hexdigest()
        if found != AXE_SHA256:
            raise AssertionError(f"axe-core {AXE} has the SHA-256 {found}, not {AXE_SHA256}")
        with open(f"{path}.new", "wb") as out:
            out.write(content)
        os.replace(f"{path}.new", path)
    with open(path, encoding="utf-8") as file:
        return file.read()


class Browser:
    def __init__(self, folder):
        options = webdriver.ChromeOptions()
        options.binary_location = "/usr/bin/chromium"
        # As root, in a container: no sandbox, and /dev/shm may be small.
        for argument in ("--headless=new", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage",
                         "--hide-scrollbars", "--no-first-run", "--disable-background-networking"):
            options.add_argument(argument)
        options.set_capability("goog:loggingPrefs", {"browser": "ALL", "performance": "ALL"})
        self.folder = folder
        self.driver = webdriver.Chrome(service=Service("/usr/bin/chromedriver"), options=options)
        self.driver.set_script_timeout(PATIENCE)

    def look(self, width=1280, dark=False):
        self.command("Emulation.setDeviceMetricsOverride", width=width, height=SIZES[width],
                     deviceScaleFactor=1, mobile=width < 600)
        self.command("Emulation.setEmulatedMedia", features=[
            {"name": "prefers-color-scheme", "value": "dark" if dark else "light"}])

    def command(self, name, **arguments):
        return self.driver.execute_cdp_cmd(name, arguments)

    def run(self, script, *arguments):
        return self.driver.execute_script(script, *arguments)

    def text(self, selector):
        """What is shown there; empty if there is no such element."""
        return self.run("return document.querySelector(arguments[0])?.innerText ?? ''", selector)

    def wait_text(self, selector, *texts):
        """Waits until the element shows all of the texts."""
        def found():
            shown = " ".join(self.text(selector).split())
            return all(text in shown for text in texts)
        try:
            wait_for(f"{selector} says {texts}", found)
        except AssertionError as error:
            raise AssertionError(f"{error}; it says: {self.text(selector)!r}") from None

    def click(self, selector, text):
        """Clicks with the mouse on the first such element that shows the text, once there is one.
        A live page may move it before the mouse arrives. Such a click does nothing, and is repeated."""
        def hit():
            place = self.run(AIM, selector, text)
            if not place:
                return False
            for kind in ("mousePressed", "mouseReleased"):
                self.command("Input.dispatchMouseEvent", type=kind, button="left", clickCount=1, **place)
            return self.run("return !window.aimedAt")
        wait_for(f"a click on {selector} that says {text}", hit)

    def texts(self, selector):
        """What each such element shows, if it is visible."""
        return self.run("return [...document.querySelectorAll(arguments[0])]"
                        ".filter(one => one.checkVisibility()).map(one => one.innerText)", selector)

    def press(self, *keys):
        """Keys of the keyboard, by their names in the DOM."""
        for key in keys:
            text = {"Enter": "\r"}.get(key, key if len(key) == 1 else "")
            code = {"Enter": 13, "Escape": 27, "ArrowDown": 40, "ArrowUp": 38}.get(key, 0)
            for kind in ("keyDown", "keyUp"):
                self.command("Input.dispatchKeyEvent", type=kind, key=key, windowsVirtualKeyCode=code,
                             **({"text": text} if text and kind == "keyDown" else {}))

    def save(self, name, whole=True):
        """A picture for people, of the whole page or of what is in the window."""
        shot = self.command("Page.captureScreenshot", captureBeyondViewport=whole)
        path = os.path.join(self.folder, f"{name}.png")
        with open(path, "wb") as out:
            out.write(base64.b64decode(shot["data"]))

    def violations(self):
        """What axe-core finds wrong: a line each."""
        if not self.run("return 'axe' in window"):
            # Not by a script element, which the page's policy would refuse.
            self.command("Runtime.evaluate", expression=axe_source(self.folder))
        found = self.driver.execute_async_script(
            "const done = arguments[0];"
            "axe.run({resultTypes: ['violations']})"
            ".then(r => done(r.violations), e => done(String(e)))")
        if isinstance(found, str):
            raise AssertionError(found)
        return [f"{one['id']}: {one['help']}: {node['html'][:200]} {node.get('failureSummary', '')}"
                for one in found for node in one["nodes"]]

    def requests(self):
        """The addresses that were asked for since the last call."""
        messages = [json.loads(one["message"])["message"] for one in self.driver.get_log("performance")]
        return [one["params"]["request"]["url"] for one in messages
                if one["method"] == "Network.requestWillBeSent"]

    def complaints(self):
        """What the console has of warnings and errors since the last call."""
        return [one["message"] for one in self.driver.get_log("browser")
                if one["level"] in ("WARNING", "SEVERE")]

    def stop(self):
        self.driver.quit()
