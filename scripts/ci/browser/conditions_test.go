package browser

import "testing"

func TestClaimShowsItsConditionsAndSides(t *testing.T) {
	l := newLab(t)
	l.populate(provider("eu", "", "", 0), provider("host-1", "eu", "VCPU", 8), provider("host-2", "eu", "VCPU", 8))
	on := func(host, side string) object {
		conditions := object{"traits": []string{"HW_CPU_X86_AVX2"}, "below": "eu", "side": side}
		return object{"provider": host, "resources": object{"VCPU": 1}, "conditions": object{"VCPU": conditions}}
	}
	web := uuidOf(2, 0, 0)
	l.send("POST", "claims", object{"consumers": []object{
		{"uuid": web, "project": "lab", "user": "ann", "allocations": []object{on("host-1", "source"), on("host-2", "target")}},
	}})
	l.visit(l.user, "#/projects?consumer="+web).sees("It migrates from host-1 to host-2.", "VCPU: trait HW_CPU_X86_AVX2; below eu")
}
