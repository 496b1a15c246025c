package browser

import "testing"

func TestStatusCountsThingsAndWarnsOfClosedPools(t *testing.T) {
	l := newLab(t)
	l.send("POST", "txn", object{"ops": []object{{"create_resource_class": object{"name": "CUSTOM_BOARD"}}}})
	board := object{"CUSTOM_BOARD": object{"total": 1, "after_use": "clean"}}
	l.populate(
		provider("lab", "", "", 0),
		object{"name": "board-1", "parent": "lab", "inventories": board},
		object{"name": "board-2", "parent": "lab", "inventories": board},
		object{"name": "net", "inventories": object{"IPV4_ADDRESS": object{"ids": "10.1.0.1-10.1.0.3", "after_use": "1h"}}},
	)
	l.prints("claim new --name test --user ann board-1:CUSTOM_BOARD=1 net:IPV4_ADDRESS=1")
	l.prints("claim release test")

	b := l.visit(l.user, "")
	const rows = `[...document.querySelectorAll('.things tr')].map((r) => [...r.cells].map((c) => c.textContent).join(' ')).join(', ')`
	b.becomes(rows, "Class Total Free In use Dirty Being cleaned Failed Resting, CUSTOM_BOARD 2 1 0 1 0 0 0, IPV4_ADDRESS 3 2 0 0 0 0 1")
	b.sees("(resting)", "left by ann")

	l.send("POST", "txn", object{"ops": []object{{"close_pools": object{}}}})
	b.sees("the pools of ids are closed", "treenode uncordon --pools")
	b.screenshot("things-status")

	b.run(`location.hash = '#/trees?at=board-1'`)
	b.sees("dirty, left by ann")
}
