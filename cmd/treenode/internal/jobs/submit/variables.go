package submit

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/treenode/treenode/cmd/treenode/internal/jobs/waiter"
	"github.com/treenode/treenode/internal/lazyregexp"
	"github.com/treenode/treenode/internal/phrase"
)

// This file compares the environments of jobs.

// maxNamedVariables limits the variables that a message names. Activating a conda environment changes about ten.
const maxNamedVariables = 40

// incidentalVariable matches the names that differ between shells, terminals and logins, and that say nothing about a
// job's work. The variables that dispatch.Portable removes never reach an order. The list is narrow, because a name that is
// wrongly in it makes different jobs look the same.
var incidentalVariable = lazyregexp.New(`^(` +
	// Shells, and their prompts and extensions.
	`_|__.*|(OLD)?PWD|SHLVL|PS[0-4]|PROMPT_COMMAND|LS_?COLORS|LESS(OPEN|CLOSE|_TERMCAP_.*)?|_?P9K_.*|(STARSHIP|ATUIN|POSH|MCFLY|DIRENV)_.*|FNM_MULTISHELL_PATH|` +
	// Terminals and editors.
	`(COLOR)?TERM|COLORFGBG|TERMCAP|TERMINFO(_DIRS)?|LINES|COLUMNS|TTY|WINDOW(ID|PATH)|TERM_(PROGRAM.*|SESSION_ID)|SHELL_SESSION_ID|ZELLIJ.*|` +
	`(TMUX|BYOBU|VTE|KITTY|ALACRITTY|WEZTERM|KONSOLE|GNOME_TERMINAL|ITERM|GHOSTTY|TERMINATOR|TILIX)_.*|WT_(SESSION|PROFILE_ID)|WSL_INTEROP|` +
	`BROWSER|.*ASKPASS|NVIM|CURSOR_TRACE_ID|JPY_(PARENT_PID|SESSION_NAME|API_TOKEN)|JUPYTER(HUB_API)?_TOKEN|` +
	// Logins and desktops.
	`MAIL|MOTD_SHOWN|LC_.*|SUDO_.*|XDG_(DATA_DIRS|CONFIG_DIRS|CURRENT_DESKTOP|MENU_PREFIX|ACTIVATION_TOKEN)|SESSION_MANAGER|DESKTOP_STARTUP_ID|` +
	`SYSTEMD_EXEC_PID|MANAGERPID|MEMORY_PRESSURE_.*|` +
	// How this program reaches the cluster, and what it prints.
	`TREENODE_(TOKEN|ENDPOINTS|OUTPUT)` +
	`)$`)

// incidentalDir matches the directories that only some shells have in their PATH: Debian's login shells add the directories
// of games, and a remote editor's terminals add a directory that changes with each update of the editor.
var incidentalDir = lazyregexp.New(`^/usr(/local)?/games$|/\.(vscode|cursor)-server(-insiders)?/`)

// differingVariables returns the names, in any order, that have different values in a job and in the present environment, or
// are in only one. It leaves out the incidental ones.
func differingVariables(job *waiter.Variables, present map[string]string) (names []string) {
	for name, value := range present {
		if own, ok := job.Values[name]; (!ok || !sameValue(name, own, value)) && !job.MatchesSecret(name, value) {
			names = append(names, name)
		}
	}
	for _, own := range []map[string]string{job.Values, job.Secrets} {
		for name := range own {
			if _, ok := present[name]; !ok {
				names = append(names, name)
			}
		}
	}
	return slices.DeleteFunc(names, incidentalVariable.MatchString)
}

// sameValue ignores the incidental directories of a search path, and repeated ones, which each nested shell adds again.
func sameValue(name, a, b string) bool {
	return a == b || (strings.HasSuffix(name, "PATH") && slices.Equal(distinctDirs(a), distinctDirs(b)))
}

func distinctDirs(searchPath string) (dirs []string) {
	for dir := range strings.SplitSeq(searchPath, ":") {
		if !slices.Contains(dirs, dir) && !incidentalDir.MatchString(dir) {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

// nameSet has the names of variables.
type nameSet map[string]bool

func (s nameSet) add(names ...string) {
	for _, name := range names {
		s[name] = true
	}
}

// String quotes the names in alphabetical order.
func (s nameSet) String() string {
	names := slices.Sorted(maps.Keys(s))
	if len(names) <= maxNamedVariables {
		return phrase.QuotedList(names)
	}
	return fmt.Sprintf("%s and %d more", phrase.QuotedList(names[:maxNamedVariables]), len(names)-maxNamedVariables)
}
