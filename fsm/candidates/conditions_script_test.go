package candidates

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/treenode/treenode/fsm/condition"
	"github.com/treenode/treenode/fsm/tree"
)

// claimScript runs commands that resemble those of "treenode claim" on one state:
//
//	new, add, move  amounts (CLASS=N), groups (NAME:CLASS=N,TRAIT) and flags (--NAME=VALUE); see choiceOf
//	name, put       the allocations of partsOf: as a new or replaced claim, or as an addition
//	drop            providers and classes
//	cordon, delete  a provider, or a trait
//	show            nothing
//
// A command is for the first claim, unless it begins with the number of another.
type claimScript struct {
	t     testing.TB
	state *tree.State
}

func scriptConsumer(n int) tree.UUID { return tree.UUID{3, byte(n)} }

func (c *claimScript) uuidOf(name string) tree.UUID {
	c.t.Helper()
	p, ok := c.state.Find(tree.ByName(name))
	if !ok {
		c.t.Fatalf("there is no provider %s", name)
	}
	return p.UUID()
}

// choiceOf returns the choice for the arguments of new, add or move.
func (c *claimScript) choiceOf(who int, verb string, args []string) *Choice {
	choice := newClaim(scriptConsumer(who))
	r, move := &choice.Request, &Move{}
	unnamed := func() *Group {
		if !slices.ContainsFunc(r.Groups, func(g Group) bool { return g.Suffix == "" }) {
			r.Groups = append(r.Groups, groupOf("", ""))
		}
		return &r.Groups[slices.IndexFunc(r.Groups, func(g Group) bool { return g.Suffix == "" })]
	}
	addTo := func(g *Group, item string) {
		switch more := groupOf("", item); {
		case strings.HasPrefix(item, "!"):
			g.Forbidden = append(g.Forbidden, item[1:])
		case strings.HasPrefix(item, "+"):
			n, _ := strconv.Atoi(item)
			g.MemberOf = append(g.MemberOf, []tree.UUID{testUUID(1<<22 + n)})
		case strings.Contains(item, "="):
			g.Resources = append(g.Resources, more.Resources...)
			g.IDs[more.Resources[0].Class] = more.IDs[more.Resources[0].Class]
		default:
			g.Required = append(g.Required, strings.Split(item, "|"))
		}
	}
	for _, arg := range args {
		switch flag, value, _ := strings.Cut(arg, "="); flag {
		case "--below":
			r.Below = c.uuidOf(value)
		case "--avoid":
			r.Avoid = append(r.Avoid, c.uuidOf(value))
		case "--isolate":
			r.Policy = Isolate
		case "--subtree":
			r.SameSubtree = append(r.SameSubtree, strings.Split(value, ","))
		case "--model":
			r.GPUs = &GPUs{Model: value}
		case "--in-one":
			r.InOne = value
		case "--pack":
			r.Prefer = Pack
		case "--spread", "--together":
			choice.Level, choice.Together = value, flag == "--together"
		case "--count":
			for n, _ := strconv.Atoi(value); len(choice.Consumers) < n; {
				choice.Consumers = append(choice.Consumers, tree.ConsumerClaim{Consumer: scriptConsumer(who + len(choice.Consumers))})
			}
		case "--from":
			move.From = value
		case "--keep":
			move.KeepSource = true
		case "--forget":
			move.Forget = true
		default:
			suffix, items, isGroup := strings.Cut(arg, ":")
			if !isGroup {
				addTo(unnamed(), arg)
				continue
			}
			g := groupOf(suffix, "")
			for item := range strings.SplitSeq(items, ",") {
				addTo(&g, item)
			}
			r.Groups = append(r.Groups, g)
		}
	}
	switch verb {
	case "new":
		choice.Remember = true
	case "add":
		choice.Amend = &Amendment{}
	case "move":
		choice.Amend = &Amendment{Move: move}
	}
	return choice
}

// run executes a command, and returns the number of its claim.
func (c *claimScript) run(command string) (who int, err error) {
	c.t.Helper()
	words := strings.Fields(command)
	if who, err = strconv.Atoi(words[0]); err == nil {
		words = words[1:]
	}
	var choice *Choice
	switch verb, args := words[0], words[1:]; verb {
	case "show":
	case "name":
		c.state = withClaim(c.t, c.state, scriptConsumer(who), strings.Join(args, " "))
	case "cordon":
		c.state = mustApply(c.t, c.state, tree.CordonProvider{Provider: tree.ByName(args[0]), Reason: "a fan"})
	case "delete":
		p, isProvider := c.state.Find(tree.ByName(args[0]))
		if isProvider {
			c.state = mustApply(c.t, c.state, tree.RemoveProvider{Provider: tree.ByUUID(p.UUID())})
		} else {
			c.state = mustApply(c.t, c.state, tree.RemoveTrait{Trait: args[0]})
		}
	case "put":
		choice = amendment(scriptConsumer(who), Amendment{Add: partsOf(strings.Join(args, " "))})
	case "drop":
		choice = amendment(scriptConsumer(who), Amendment{})
		for i, arg := range args {
			part := Part{Provider: arg, Entry: i}
			if arg == strings.ToUpper(arg) {
				part = partsOf(arg)[0]
			}
			choice.Amend.Drop = append(choice.Amend.Drop, part)
		}
	default:
		choice = c.choiceOf(who, verb, args)
	}
	if choice == nil {
		return who, nil
	}
	_, next, err := Choose(c.state, 2, choice)
	if err == nil {
		c.state = next
	}
	return who, err
}

// describe returns the allocations of a claim, optionally with their conditions.
func (c *claimScript) describe(who int, withConditions bool) string {
	var words []string
	claim, exists := c.state.FindConsumer(scriptConsumer(who))
	if !exists {
		return "nothing"
	}
	for j, a := range claim.Allocations() {
		word := fmt.Sprintf("%s:%s=%d", a.Provider.Name(), a.Class, a.Amount)
		if text := claim.Conditions(j); withConditions && text != "" {
			word += "(" + c.state.DescribeConditions(condition.Parse(text)) + ")"
		}
		words = append(words, word)
	}
	return strings.Join(words, " ")
}

// play runs one command for each line. A command must succeed, unless " => " and its outcome follow. That is the claim, for
// "show" with its conditions, or "no room", or the field of a refusal.
func (c *claimScript) play(script string) {
	c.t.Helper()
	for line := range strings.Lines(strings.TrimSpace(script)) {
		command, want, hasOutcome := strings.Cut(strings.TrimSpace(line), " => ")
		who, err := c.run(command)
		var got string
		if _, ok := errors.AsType[*NoRoom](err); ok {
			got = "no room"
		} else if e, ok := errors.AsType[*tree.Error](err); ok {
			got = "refused at " + e.Field
		} else if e, ok := errors.AsType[*Error](err); ok {
			got = "invalid at " + e.Field
		} else if err == nil {
			got = c.describe(who, strings.HasSuffix(command, "show"))
		}
		if !hasOutcome && err != nil {
			c.t.Fatalf("%s: got the error %v, want success", command, err)
		}
		if hasOutcome && got != want {
			c.t.Fatalf("%s: got %q (error: %v), want %q", command, got, err, want)
		}
	}
	if err := c.state.Check(); err != nil {
		c.t.Fatal(err)
	}
}
