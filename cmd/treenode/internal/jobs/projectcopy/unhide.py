# treenode has put a copy of your project in PYTHONPATH, where a module would hide the standard or installed module
# with this file's name. This file imports that module in its own place.
import os, sys

saved = sys.path[:]
others = [path for path in saved if path != os.path.dirname(__file__)]
sys.path[:] = sorted(others, key=lambda path: "/lib/python" not in str(path).replace("/lib64/", "/lib/"))
try:
    if __name__ == "__main__":
        __import__("runpy").run_module(__spec__.name, run_name=__name__, alter_sys=True)
    else:
        del sys.modules[__name__]
        __import__(__name__)
finally:
    sys.path[:] = saved
