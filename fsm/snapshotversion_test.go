package fsm

import "testing"

// A kind that no version covers, or whose records cannot be found, would be written under an older version.
func TestEveryRecordKindHasVersionAndLevel(t *testing.T) {
	newest := snapshotFormats[len(snapshotFormats)-1]
	for kind, records := range &recordCodecs {
		if records.write == nil {
			continue
		}
		if records.exist == nil {
			t.Errorf("kind %d: got no function exist, want one", kind)
		}
		if kind > newest.lastKind {
			t.Errorf("the newest version ends with kind %d, want a version for kind %d", newest.lastKind, kind)
		}
	}
	for version := snapshotVersion + 1; version < len(snapshotFormats); version++ {
		previous, format := snapshotFormats[version-1], snapshotFormats[version]
		if format.lastKind < previous.lastKind || format.level < previous.level {
			t.Errorf("version %d has kinds up to %d at level %d, want at least %d and %d", version, format.lastKind, format.level, previous.lastKind, previous.level)
		}
	}
}
