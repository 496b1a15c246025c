package main

import (
	"context"
	"errors"
	"io"
	"iter"
	"sync"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/transport/wire"
)

// A feature is something that a user does through one interface. It leaves the shape as it was.
type feature struct {
	via  string
	name string
	run  func(context.Context, *site) error
}

// features run on every shape. They have the names that shape lists, and the variables that site.expand replaces.
var features = []feature{
	hold("claim and release", func(s *site) wire.Question { return oneOf(s.class) }),
	handOver("Go", "hand over the licence", "CUSTOM_LICENCE"),
	{"Go", "list providers", func(ctx context.Context, s *site) error {
		return readAll(s.client.Providers(ctx, client.ProviderFilter{}))
	}},
	{"Go", "list claims", func(ctx context.Context, s *site) error {
		return readAll(s.client.ConsumersOf(ctx, client.ConsumerFilter{}))
	}},
	{"Go", "fill a mirror", fillMirror},
	{"Go", "edit a tree", func(ctx context.Context, s *site) error {
		_, errAdd := s.client.EditTree(ctx, leafUUID, func(t *client.Tree) error {
			_, err := t.NewChild("new", leafUUID)
			return err
		})
		_, errRemove := s.client.RemoveProvider(ctx, "new")
		return errors.Join(errAdd, errRemove)
	}},

	claim("with a trait", `"question":{"groups":[{"resources":{"$CLASS":1},"traits":["CUSTOM_FAST"]}]}`),
	claim("below an area", `"question":{`+one+`,"below":"$AREA"}`),
	claim("in one area", `"question":{"groups":[{"resources":{"$CLASS":2}}],"in_one":"area"}`),
	claim("of two groups", `"question":{"groups":[{"name":"a","resources":{"$CLASS":1}},{"name":"b","resources":{"$CLASS":1}}]}`),
	claim("that avoids", `"question":{`+one+`,"avoid":["licence"]}`),
	claim("that packs", `"question":{`+one+`,"prefer":"pack"}`),
	requests("HTTP", "many claims", `POST /v1/claims?dry_run=true {"find":{"count":$MANY,"question":{`+one+`}}}`),
	requests("HTTP", "many claims, spread", `POST /v1/claims?dry_run=true {"find":{"count":$MANY,"spread":"area","question":{`+one+`}}}`),
	requests("HTTP", "many claims on the emptiest", `POST /v1/claims?dry_run=true {"find":{"count":$MANY,"question":{`+one+`,"prefer":"spread"}}}`),
	requests("HTTP", "many candidates", `POST /v1/candidates {`+one+`,"limit":$MANY}`),
	requests("HTTP", "a candidate of many units", `POST /v1/candidates {"groups":[{"resources":{"$CLASS":$MANY}}],"in_one":"tree","limit":1}`),
	requests("HTTP", "refusal", `409 POST /v1/claims {"find":{"question":`+tooMuch+`}}`),
	requests("HTTP", "refusal, together", `409 POST /v1/claims {"find":{"count":2,"together":"area","question":`+tooMuch+`}}`),
	requests("HTTP", "fit, with a trait", `POST /v1/fit {"questions":[{"groups":[{"resources":{"$CLASS":2},"traits":["CUSTOM_FAST"]}]}]}`),
	requests("HTTP", "move a tree", `PATCH /v1/providers/top?dry_run=true {"parent":"licence"}`), // an area alone could strand a claim
	requests("HTTP", "one claim", "GET /v1/consumers/claim-0"),
	requests("HTTP", "claims below an area", "GET /v1/consumers?below=$AREA&limit=10"),
	requests("HTTP", "holds", "GET /v1/holds"),
	requests("HTTP", "queue", "GET /v1/queue"),
	requests("HTTP", "metrics", "GET /metrics"),

	commands("claim new", "claim new --find $CLASS=1 --name mine", "claim release mine"),
	commands("claim list", "claim list"),
	commands("run", "run --anywhere --find CUSTOM_LICENCE=1 -- true"),
	commands("find", "find $CLASS=1"),
	commands("fit", "fit $CLASS=1"),
	commands("status", "status"),
	commands("top", "top --once"),
	commands("jobs", "jobs --all"),
	commands("usage", "usage --by project,user"),
	commands("tree", "tree"),
	commands("provider show", "provider show $AREA"),
	commands("cordon", "cordon $AREA", "uncordon $AREA"),
	commands("drain", "drain top --dry-run"),
	commands("limit", "limit set project-0 $CLASS=1000", "limit list", "limit remove project-0 $CLASS"),
	commands("farm", "farm"),
	commands("apply", "apply -f farm.yaml"),
	commands("export", "export -"),
	commands("backup", "backup -"),

	requests("Placement", "10 candidates", "GET /allocation_candidates?resources=$CLASS:1&limit=10"),
	requests("Placement", "candidates with a trait", "GET /allocation_candidates?resources=$CLASS:1&required=CUSTOM_FAST"),
	requests("Placement", "candidates in a subtree",
		"GET /allocation_candidates?resources_a=$CLASS:1&required_b=CUSTOM_AREA&same_subtree=_a,_b&group_policy=none&limit=10"),
	requests("Placement", "providers with room", "GET /resource_providers?resources=$CLASS:1"),
	requests("Placement", "providers of an aggregate", "GET /resource_providers?member_of=$AGGREGATE"),
	requests("Placement", "claim and release",
		`PUT /allocations/$UUID {"allocations":{"$LEAF":{"resources":{"$CLASS":1}}},"project_id":"p","user_id":"u","consumer_generation":null,"consumer_type":"INSTANCE"}`,
		"DELETE /allocations/$UUID"),
	requests("Placement", "usage", "GET /usages?project_id=project-0", "GET /resource_providers/$LEAF/usages", "GET /resource_providers/$LEAF/allocations"),
	requests("Placement", "traits in use", "GET /traits?associated=true"),

	// These are the requests of the views in transport/ui/page.
	requests("page", "status", "GET /v1/status"),
	requests("page", "jobs", "GET /v1/jobs?group=true&limit=200"),
	requests("page", "capacity", "GET /v1/overview?open=true", `POST /v1/overview {"of":["$AREA"],"class":"$CLASS"}`),
	requests("page", "trees", "GET /v1/overview?below=top", "GET /v1/providers?below=$AREA&limit=5000", "GET /v1/providers?like=area&limit=100"),
	requests("page", "provider", "GET /v1/overview?below=$LEAF&open=true", "GET /v1/providers/$LEAF/subtree", "GET /v1/consumers?below=$LEAF&limit=200"),
	requests("page", "find", `POST /v1/candidates {`+one+`,"limit":20}`, `POST /v1/fit {"questions":[{`+one+`}]}`, "GET /v1/aggregates"),
	requests("page", "why", `POST /v1/explain `+tooMuch),
	requests("page", "projects", `POST /v1/usage {"by":["project"]}`, "GET /v1/limits?limit=10000", "GET /v1/consumers?project=project-0&limit=200"),
	requests("page", "usage", "GET /v1/usage/report?since=2020-01-01T00:00:00Z", "GET /v1/usage/hours?since=2020-01-01T00:00:00Z&by=user&limit=12"),
	requests("page", "changes", "GET /v1/audit?limit=50", "GET /v1/history?of=$LEAF&limit=200"),
}

// Parts of questions.
const (
	one     = `"groups":[{"resources":{"$CLASS":1}}]`
	tooMuch = `{"groups":[{"resources":{"$CLASS":$EXCESS},"traits":["CUSTOM_FAST"]}]}`
)

func oneOf(class string) wire.Question {
	return wire.Question{Groups: []wire.Group{{Resources: map[string]int64{class: 1}}}}
}

func requests(via, name string, lines ...string) feature {
	return feature{via, name, func(ctx context.Context, s *site) error {
		for _, line := range lines {
			if err := s.request(ctx, line); err != nil {
				return err
			}
		}
		return nil
	}}
}

// claim makes a claim with the given fields of a wire.FindClaim, and releases it.
func claim(name, fields string) feature {
	return requests("HTTP", "claim "+name, `POST /v1/claims {"find":{"consumers":["$UUID"],`+fields+`}}`, "DELETE /v1/consumers/$UUID")
}

func commands(name string, lines ...string) feature {
	return feature{"command", name, func(ctx context.Context, s *site) error {
		for _, line := range lines {
			if err := s.command(ctx, line, io.Discard); err != nil {
				return err
			}
		}
		return nil
	}}
}

func readAll[T any](items iter.Seq2[T, error]) error {
	for _, err := range items {
		if err != nil {
			return err
		}
	}
	return nil
}

// hold claims what a question finds, and releases it.
func hold(name string, question func(*site) wire.Question) feature {
	return feature{"Go", name, func(ctx context.Context, s *site) error {
		held, err := s.client.Hold(ctx, wire.FindClaim{Question: question(s)}, client.HoldOptions{})
		if err != nil {
			return err
		}
		return held.Release(ctx)
	}}
}

// handOver takes the only unit of a class. Once a second claim waits for it, it runs some features, and releases the unit.
func handOver(via, name, class string, meanwhile ...feature) feature {
	return feature{via, name, func(ctx context.Context, s *site) error {
		f := wire.FindClaim{Question: oneOf(class)}
		first, err := s.client.ClaimFound(ctx, f)
		if err != nil {
			return err
		}
		var failed error
		release := sync.OnceFunc(func() {
			for _, other := range meanwhile {
				failed = errors.Join(failed, other.run(ctx, s))
			}
			_, err := s.client.Release(ctx, first.Chosen[0].Consumer)
			failed = errors.Join(failed, err)
		})
		second, err := s.client.ClaimInTurn(ctx, f, time.Minute, func(wire.Waiting) { release() })
		if err != nil {
			return errors.Join(failed, err)
		}
		_, err = s.client.Release(ctx, second.Chosen[0].Consumer)
		return errors.Join(failed, err)
	}}
}

func fillMirror(ctx context.Context, s *site) error {
	mirror := client.NewMirrorOf(s.client, client.MirrorOptions{Providers: true, Consumers: true})
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	running.Go(func() {
		mirror.Run(ctx) //nolint:errcheck // Wait returns its error
	})
	return mirror.Wait(ctx, s.client.Index())
}
