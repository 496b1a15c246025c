package sweep

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/treenode/treenode/cmd/treenode/internal/jobs/jobscript"
)

func TestParseSweep(t *testing.T) {
	home := t.TempDir()
	t.Setenv("HOME", home)
	t.Chdir(home)
	for name, text := range map[string]string{"saved": "\uFEFF a b\u00a0\t\r\n\r\n  \r\n1..3\r\nc,d\r\n\x1a", "zeros": "a\x00b\x00", "long": "a\n\n" + strings.Repeat("b", maxValueBytes+1), "blank": "\n\n", "latin1": "ok\n\xe4\n"} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for flags, want := range map[string]string{
		"lr=0.1, 0.01":        `["0.1" "0.01"]`,
		"n=-1..1,5":           `["-1" "0" "1" "5"]`,
		"dir=../a,b..c,x=y":   `["../a" "b..c" "x=y"]`,
		"f=@saved":            `["a b" "1..3" "c,d"]`,
		"f=@~/saved":          `["a b" "1..3" "c,d"]`,
		"f=@blank":            "is empty",
		"f=@latin1":           "latin1:2",
		"f=@long":             "long:3: the value has more",
		"f=@missing":          "no such file",
		"lr":                  "is not NAME=VALUES",
		"1x=a":                "is not NAME=VALUES",
		"lr=":                 "is empty",
		"lr=a,,b":             "an empty value",
		"n=3..1":              "is empty",
		"n=01..10":            "is no range",
		"n=0.1..0.5":          "is no range",
		"n=1..10%2":           "--max-running",
		"n=1\n2":              "several lines",
		"f=@zeros":            "zero byte",
		"n={1..5}":            "is no range",
		"a-b=1;A_B=2":         "given twice",
		"a=1..101;b=1..100":   "10100 jobs",
		"a=1..99999999999999": "the limit is 10000",
	} {
		s, err := Parse(strings.Split(flags, ";"))
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprintf("%q", s[0].Values)
		}
		if !strings.Contains(got, want) {
			t.Errorf("--each %s: got %s, want %s", flags, got, want)
		}
	}
}

func TestValuesAreReplacedOnce(t *testing.T) {
	s := Sweep{{Name: "a", Values: []string{"{b}", "%j"}}, {Name: "b", Values: []string{"1", "2"}}}
	var got []string
	for n := range s.Size() {
		got = append(got, Replacer(s.ValuesOf(n), IDPattern, "ID").Replace("{a} {b} ${b} {c} %j"))
	}
	if want := []string{"{b} 1 ${b} {c} ID", "{b} 2 ${b} {c} ID", "%j 1 ${b} {c} ID", "%j 2 ${b} {c} ID"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestSweepFindings(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile("saves.sh", []byte("true\ntrain >model-{x}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ values, args, script, want string }{
		{"1,2", "train|--x={x}", "", ""},
		{"1,2", "sh|-c|echo $TREENODE_EACH_X", "", ""},
		{"1,2", "sh", "echo $TREENODE_EACH_X", ""},
		{"a;b", `sh|-c|echo "$1"|sh|{x}`, "", ""},
		{"1,2", "train|{y}|${x}", "", "no argument has {x}"},
		{"1,2", "sh", "echo {x}", "refused: not replaced in a script"},
		{"1,2", "sh", "cat >config <<E\nx: {x}\nE", "refused: line 2 of the script has {x}"},
		{"1,2", "sh|saves.sh|{x}", "", "refused: line 2 of saves.sh has {x}"},
		{"1,2", "sh|-c|sh saves.sh", "", "refused: line 2 of saves.sh has {x}"},
		{"1,2", "sh", "# {x}\ntrain $TREENODE_EACH_X", ""},
		{"1,2", "sh", `sed "s/{x}/$TREENODE_EACH_X/" template >config`, "not replaced in a script"},
		{"1,2", "sh", `train $TREENODE_EACH_X --name '{x}'`, "not replaced in a script"},
		{"1,2", "train|--x={X}", "", "refused: write exactly {x}"},
		{"a b,a;b", `sh|-c|rm "{x}" '{x}' # {x}`, "", ""},
		{"0.1,a/b=c,~/a,a#b,[1],a?", "sh|-c|train {x}", "", ""},
		{"--lr 1 --seed 2", "sh|-c|train {x}", "", ""},
		{"train 1 >a", "sh|-c|cd work && {x}", "", ""},
		{"it's", "sh|-c|rm '{x}'", "", "refused: as code"},
		{"a$b", `sh|-c|rm "{x}"`, "", "refused: as code"},
		{"a b", `sh|-c|echo "$(rm {x})"`, "", "refused: as code"},
		{"saves.s?", "sh|-c|rm {x}", "", "refused: as code"},
		{"1,2", "/usr/bin/env|-S bash -e", "train $TREENODE_EACH_X --out run-{x}", "refused: not replaced in a script"},
		{"1,2", "sh", "x=$TREENODE_EACH_X; echo ${x}", ""},
		{"1,2", "python3", `x = os.environ["TREENODE_EACH_X"]; print(f"{x}")`, ""},
		{"1,2", "python3", `print("{x}")`, "no argument has {x}"},
		{"a;b", "bash|-ec|echo {x}", "", "refused: as code"},
		{"a;b", "bash|-l|-c|echo {x}", "", "refused: as code"},
		{"a;b", "bash|-euo|pipefail|-ce|echo {x}", "", "refused: as code"},
		{"a b", "conda|run|-n|lab|bash|-c|echo {x}", "", "refused: your bash would read"},
		{"a b", "bash|-e|job.sh|-c|{x}", "", ""},
		{"1-10", "train|{x}", "", "is one value"},
		{"01-10", "train|{x}", "", "is one value"},
		{"1-10:2%4", "train|{x}", "", "is one value"},
		{"1,3,5-7,9-11", "train|{x}", "", `"5-7" is one value`},
		{"2024-01,2024-02", "train|{x}", "", ""},
		{"128-256,256-128", "train|{x}", "", ""},
		{"1e-3,1e-4", "train|{x}", "", ""},
		{"1,1", "train|{x}", "", "repeated"},
	} {
		job := jobscript.Job{Args: strings.Split(c.args, "|")}
		if c.script != "" {
			job.Script = []byte(c.script)
		}
		report := Sweep{{Name: "x", Values: strings.Split(c.values, ",")}}.Check(job)
		got := strings.Join(report.Warnings, "\n")
		if report.Refusal != nil {
			got = "refused: " + report.Refusal.Error()
		}
		part, wantsRefusal := strings.CutPrefix(c.want, "refused: ")
		if !strings.Contains(got, part) || (got == "") != (c.want == "") || (report.Refusal != nil) != wantsRefusal {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestSharedLogIsNoticed(t *testing.T) {
	s := Sweep{{Name: "lr", Values: []string{"1", "2"}}, {Name: "one", Values: []string{"1"}}, {Name: "seed", Values: []string{"1", "2"}}}
	for pattern, want := range map[string]string{
		"": "", os.DevNull: "", "%j.log": "", "{lr}-{seed}.log": "", "out.log": "lr", "{lr}.log": "seed", "{LR}-{seed}.log": "lr",
	} {
		if got := s.MissingFromLog(pattern); got != want {
			t.Errorf("--log %q: got the missing name %q, want %q", pattern, got, want)
		}
	}
}

func TestProbableMistakesInValues(t *testing.T) {
	t.Chdir(t.TempDir())
	// A list that begins with "@" is the content of a file.
	for list, want := range map[string]string{
		"@X\na\nb": "heading", "@rate\n0.1": "heading", "@Data file\na.csv\nb.csv": "heading", "@sample\ns1\ns2": "heading",
		"@file\na.csv": "heading", "@Optimizer\nadam\nsgd": "heading",
		"[0.1, 0.01]": "brackets", "range(1,5)": "brackets", "[1]": "brackets", "@[\n1\n]": "brackets",
		"'a','b'": "quotes", "“a”": "quotes", "@\"a\"\n\"b\"": "quotes",
		"data/*.csv": "pattern", "lis?.txt": "pattern", "list.txt": "x=@list.txt", "0.1 0.01": "is one value", "@1,2,3": "is one value",
		"@a\n# b": "comments", "@a,\nb,": "one column", "@a\t1\nb\t2": "one column",
		"none,1,2": "", "list.txt,other.txt": "", "@adam\nsgd\nlion": "", "@a.csv\nb.csv": "", "@[1,2]\n[3,4]": "", "@Why?\nIt's 2 * 3 (six)": "", "@vit\nresnet50": "",
	} {
		content, isFile := strings.CutPrefix(list, "@")
		if err := os.WriteFile("list.txt", []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		flag := "x=" + list
		if isFile {
			flag = "x=@list.txt"
		}
		s, err := Parse([]string{flag})
		if err != nil {
			t.Fatalf("%q: got the error %v, want none", list, err)
		}
		if got := s[0].mistake(); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%q: got the warning %q, want %q", list, got, want)
		}
	}
}

func TestOnlyASweepOfOneListOfNumbersHasAnArrayIndex(t *testing.T) {
	job := jobscript.Job{Args: []string{"sh"}, Script: []byte("echo $" + jobscript.IndexVariable)}
	for flags, want := range map[string]string{"N=7,010": "10", "N=7,0": "0", "N=a,7": "", "N=7,-1": "", "N=7,8 M=1": ""} {
		s, err := Parse(strings.Fields(flags))
		if err != nil {
			t.Fatal(err)
		}
		s.Check(job)
		got := ""
		for _, setting := range Settings(s.ValuesOf(1)) {
			if index, ok := strings.CutPrefix(string(setting), jobscript.IndexVariable+"="); ok {
				got = index
			}
		}
		if got != want {
			t.Errorf("--each %s: got the index %q for the second job, want %q", flags, got, want)
		}
	}
}

func TestJobGetsAVariableForEachValue(t *testing.T) {
	s := Sweep{{Name: "lr", Values: []string{"1", "2"}}, {Name: "a-b", Values: []string{"x", "y", "z"}}, {Name: "N", Values: []string{"7", "8"}}}
	const want = "[TREENODE_EACH_LR=2 TREENODE_EACH_lr=2 TREENODE_EACH_A_B=z TREENODE_EACH_N=7]"
	if got := fmt.Sprintf("%s", Settings(s.ValuesOf(10))); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestSweepMayHaveTheLargestNumberOfJobs(t *testing.T) {
	for _, flags := range []string{"a=1..10000", "a=1..100 b=1..100 c=5..5"} {
		if s, err := Parse(strings.Fields(flags)); err != nil || s.Size() != MaxJobs {
			t.Errorf("--each %s: got %d jobs and the error %v, want %d jobs", flags, s.Size(), err, MaxJobs)
		}
	}
	if _, err := Parse([]string{"a=1..10001"}); err == nil {
		t.Error("got no error for one job too many, want one")
	}
}

func TestScriptOfEachJobIsChecked(t *testing.T) {
	t.Chdir(t.TempDir())
	for name, script := range map[string]string{"good": "#!/bin/sh\ntrue\n", "bad": "\n#!/bin/sh\ntrue\n"} {
		if err := os.WriteFile(name, []byte(script), 0o700); err != nil { //nolint:gosec // the script must be executable
			t.Fatal(err)
		}
	}
	for values, refused := range map[string]bool{"good,good": false, "bad,good": true, "good,bad": true} {
		report := Sweep{{Name: "x", Values: strings.Split(values, ",")}}.Check(jobscript.Job{Args: []string{"./{x}"}})
		if (report.Refusal != nil) != refused || !slices.Equal(report.Args, []string{"./{x}"}) {
			t.Errorf("%s: got the command %q and the refusal %v, want ./{x} and a refusal: %t", values, report.Args, report.Refusal, refused)
		}
	}
}

func TestArrayIndexHasTheNameThatTheScriptReads(t *testing.T) {
	for _, name := range []string{"PBS_ARRAYID", "PBS_ARRAY_INDEX", "LSB_JOBINDEX", "SGE_TASK_ID"} {
		s := Sweep{{Name: "N", Values: []string{"7"}}}
		report := s.Check(jobscript.Job{Args: []string{"sh"}, Script: []byte("train $" + name)})
		if got, want := fmt.Sprintf("%s", Settings(s.ValuesOf(0))), "[TREENODE_EACH_N=7 "+name+"=7]"; got != want || report.Refusal != nil {
			t.Errorf("got %s and the refusal %v, want %s and none", got, report.Refusal, want)
		}
	}
}
