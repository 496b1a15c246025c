package main

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/treenode/treenode/client"
	"github.com/treenode/treenode/transport/wire"
)

// poolFeatures run on the shape "ids", whose one pool has many holders.
var poolFeatures = []feature{
	{"Go", "free ranges", func(ctx context.Context, s *site) error { return readAll(s.client.FreeIDs(ctx, s.area)) }},
	{"Go", "add and drop an id", func(ctx context.Context, s *site) error {
		return addAndDrop(ctx, s, "00000001"+uuidTail, s.class, "2")
	}},
	handOver("Go", "wait for another class", "CUSTOM_SEAT"),

	claim("that names an id", `"question":{"groups":[{"resources":{"$CLASS":1},"ids":{"$CLASS":[2]}}]}`),
	requests("HTTP", "an id's pool and holder", "GET /v1/providers?id=1", "GET /v1/consumers?holding=1"),
	requests("HTTP", "an id's history", "GET /v1/history?of=id:1"),
	{"HTTP", "an id's history, for a user", func(ctx context.Context, s *site) error {
		_, _, err := sendAs(ctx, "user-0:project-0", "user", http.MethodGet, s.url+"/v1/history?of=id:1", "")
		return err
	}},
	requests("HTTP", "a page of free ranges", "GET /v1/providers/$AREA/inventories?free_ids=true"),
	handOver("HTTP", "queue for another class", "CUSTOM_SEAT", requests("", "", "GET /v1/queue")),

	commands("free ranges", "inventory list $AREA --free-ids"),
	handOver("command", "status with a waiter", "CUSTOM_SEAT", commands("", "status")),

	requests("page", "pool", "GET /v1/overview?below=$AREA&open=true", "GET /v1/providers/$AREA/allocations?limit=1024"),
	requests("page", "look up an id", "GET /v1/providers?id=1&limit=12", "GET /v1/providers/$AREA/allocations?holding=1"),
	handOver("page", "status with a waiter", "CUSTOM_SEAT", requests("", "", "GET /v1/status")),
}

// subnetFeatures run on the shape "subnets". A move leaves the claim "vm" on another host, which changes no cost.
var subnetFeatures = []feature{
	hold("claim an address", func(*site) wire.Question { return oneOf("IPV4_ADDRESS") }),
	hold("claim a host and an address", func(*site) wire.Question {
		return wire.Question{Groups: []wire.Group{{Resources: map[string]int64{"VCPU": 1, "IPV4_ADDRESS": 1}}}}
	}),
	{"Go", "add and drop an address", func(ctx context.Context, s *site) error {
		return addAndDrop(ctx, s, vmUUID, "IPV4_ADDRESS", s.network()+".10")
	}},
	{"Go", "move a claim", func(ctx context.Context, s *site) error {
		_, err := s.client.Amend(ctx, wire.Amendment{Consumer: vmUUID, Move: &wire.Move{}})
		return err
	}},
	{"Go", "an address's pool, holder and history", func(ctx context.Context, s *site) error {
		address := s.network() + ".9"
		return errors.Join(
			readAll(s.client.Providers(ctx, client.ProviderFilter{ID: address})),
			readAll(s.client.ConsumersOf(ctx, client.ConsumerFilter{Holding: address})),
			readAll(s.client.History(ctx, address, time.Time{})))
	}},

	claim("that names an address", `"question":{"groups":[{"resources":{"VCPU":1,"IPV4_ADDRESS":1},"ids":{"IPV4_ADDRESS":["$NET.10"]}}]}`),
	claim("of an address that packs", `"question":{`+hostAndAddress+`,"prefer":"pack"}`),
	requests("HTTP", "many claims of an address", `POST /v1/claims?dry_run=true {"find":{"count":$MANY,"question":{`+hostAndAddress+`}}}`),
	requests("HTTP", "add from another subnet and drop", amend(`"find":{"groups":[{"resources":{"IPV4_ADDRESS":1},"ids":{"IPV4_ADDRESS":["10.0.0.10"]}}]}`),
		amend(`"drop":[{"id":"10.0.0.10"}]`)),
	requests("HTTP", "move a claim below an area", amend(`"move":{},"find":{"below":"$AREA"}`)),
	requests("HTTP", "refusal of a move", "409 "+amend(`"move":{},"find":{"groups":[{"resources":{"VCPU":5}}]}`)),
	requests("HTTP", "refusal of addresses", `409 POST /v1/claims {"find":{"question":`+tooManyAddresses+`}}`),
	requests("HTTP", "refusal of a host with an address", `409 POST /v1/claims {"find":{"question":{"groups":[{"resources":{"VCPU":5,"IPV4_ADDRESS":1}}]}}}`),
	requests("HTTP", "an address's pool and holder", "GET /v1/providers?id=$NET.9", "GET /v1/consumers?holding=$NET.9"),
	requests("HTTP", "an address's history", "GET /v1/history?of=$NET.9"),
	requests("HTTP", "write ranges", setRanges("$NET.1-$NET.30"), setRanges("$NET.1-$NET.20")),

	commands("claim add and drop", "claim add vm IPV4_ADDRESS=@$NET.10", "claim drop vm @$NET.10"),
	commands("claim move", "claim move vm"),
	commands("claim new with an address", "claim new --find VCPU=1,IPV4_ADDRESS=@$NET.10 --name mine", "claim release mine"),
	commands("an address's pool, holder and history", "provider list --id $NET.9", "claim list --holding $NET.9", "history $NET.9"),
	commands("write ranges", "inventory put subnet IPV4_ADDRESS=@$NET.1-$NET.30", "inventory put subnet IPV4_ADDRESS=@$NET.1-$NET.20"),
	commands("fit addresses", "fit IPV4_ADDRESS=1"),

	requests("page", "find a host and an address", `POST /v1/candidates {`+hostAndAddress+`,"limit":20}`, `POST /v1/fit {"questions":[{`+hostAndAddress+`}]}`),
	requests("page", "why no addresses", `POST /v1/explain `+tooManyAddresses),
	requests("page", "look up an address", "GET /v1/providers?like=$NET.9&limit=100", "GET /v1/providers?id=$NET.9&limit=12",
		"GET /v1/providers/subnet/allocations?holding=$NET.9"),
}

// Parts of questions.
const (
	hostAndAddress   = `"groups":[{"resources":{"VCPU":1,"IPV4_ADDRESS":1}}]`
	tooManyAddresses = `{"groups":[{"resources":{"IPV4_ADDRESS":300}}]}`
)

// amend returns a request that amends the claim "vm" with the given fields of a wire.Amendment.
func amend(fields string) string {
	return `POST /v1/claims {"amend":{"consumer":"$VM",` + fields + `}}`
}

func setRanges(ids string) string {
	return `PATCH /v1/providers/subnet/inventories {"inventories":{"IPV4_ADDRESS":{"ids":"` + ids + `"}}}`
}

func addAndDrop(ctx context.Context, s *site, consumer, class, id string) error {
	question := oneOf(class)
	question.Groups[0].IDs = map[string][]string{class: {id}}
	_, errAdd := s.client.Amend(ctx, wire.Amendment{Consumer: consumer, Find: &question})
	_, errDrop := s.client.Amend(ctx, wire.Amendment{Consumer: consumer, Drop: []wire.Drop{{ID: id}}})
	return errors.Join(errAdd, errDrop)
}
