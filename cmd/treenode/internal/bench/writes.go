package bench

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
)

// writers is the number of clients in the concurrent rows.
const writers = 10

// writes gives each client its own provider, so that writes never conflict.
var writes = workload{
	name: "writes", description: "PUT inventories of three classes, and PUT of three traits, each client on its own provider",
	setup: func(w *fixture, _ Options) {
		for i := range writers {
			p := w.addRoot(fmt.Sprintf("host-%d", i), map[string]int{"VCPU": 1, "MEMORY": 1, "DISK": 1})
			p.traits = []string{w.trait("A"), w.trait("B"), w.trait("C"), w.trait("D")}
		}
	},
	rows: func(w *fixture, _ Options) []row {
		generations := make([]int, writers) // of each client's provider; -1 is unknown
		iterations := make([]int, writers)
		for i := range generations {
			generations[i] = -1
		}
		var all []row
		for _, n := range []int{1, writers} {
			all = append(all,
				row{name: rowName("writes-inventories", n), clients: n, unit: "writes", do: func(c *caller) (int, error) {
					total := 1 + c.random.IntN(1<<20)
					return 1, w.write(c, &generations[c.index], "inventories", jsonObject{
						w.class("VCPU"): inventory(total), w.class("MEMORY"): inventory(total), w.class("DISK"): inventory(total),
					})
				}},
				row{name: rowName("writes-traits", n), clients: n, unit: "writes", do: func(c *caller) (int, error) {
					traits := w.providers[c.index].traits
					omit := iterations[c.index] % len(traits) // vary the set, or the write would be a no-op
					iterations[c.index]++
					var set []string
					for i, t := range traits {
						if i != omit {
							set = append(set, t)
						}
					}
					return 1, w.write(c, &generations[c.index], "traits", set)
				}})
		}
		return all
	},
}

// write replaces the inventories or traits of the client's provider and checks that the generation
// increased by one.
func (w *fixture) write(c *caller, generation *int, part string, value any) error {
	path := "/resource_providers/" + w.providers[c.index].uuid + "/" + part
	var found struct {
		Generation *int `json:"resource_provider_generation"`
	}
	if *generation < 0 {
		a, err := c.expect(http.StatusOK, request{http.MethodGet, path, nil})
		if err == nil {
			err = json.Unmarshal(a.body, &found)
		}
		if err != nil {
			return err
		}
		if found.Generation == nil {
			return errors.New(part + ": no generation in the response")
		}
		*generation = *found.Generation
	}
	b, err := json.Marshal(jsonObject{"resource_provider_generation": *generation, part: value})
	if err != nil {
		return err
	}
	want := *generation + 1
	*generation = -1 // unknown until the response arrives
	a, err := c.expect(http.StatusOK, request{http.MethodPut, path, b})
	if err != nil {
		return err
	}
	if err := json.Unmarshal(a.body, &found); err != nil {
		return fmt.Errorf("%s: %w", part, err)
	}
	if found.Generation == nil || *found.Generation != want {
		return fmt.Errorf("%s: the response does not have generation %d", part, want)
	}
	*generation = want
	return nil
}
