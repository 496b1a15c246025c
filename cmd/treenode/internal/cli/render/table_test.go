package render

import (
	"slices"
	"strings"
	"testing"
)

func TestLongCellInflatesOnlyItsOwnRow(t *testing.T) {
	header, long := []string{"name", "ids", "user"}, strings.Repeat("x", 5000)
	rows := [][]string{{"a", "1", "ann"}, {"b", long, "bob"}}
	for name, c := range map[string]struct {
		print func(*Page) error
		want  string
	}{
		"wrapped": {func(p *Page) error { return Table(p, header, rows) }, "NAME  IDS  USER\na     1    ann\nb     LONG  bob\n"},
		"no wrap": {func(p *Page) error { return Table(NoWrap(p, p), header, rows) }, "NAME  IDS  USER\na     1    ann\nb     LONG  bob\n"},
		"pairs":   {func(p *Page) error { return Pairs(p, rows) }, "a  1  ann\nb  LONG  bob\n"},
	} {
		var b strings.Builder
		if err := c.print(&Page{Writer: &b}); err != nil {
			t.Fatal(err)
		}
		if got := strings.Replace(b.String(), long, "LONG", 1); got != c.want {
			t.Errorf("%s: got %.200q, want %q", name, got, c.want)
		}
	}
}

func TestListCountsManyIDsUnlessWide(t *testing.T) {
	all := strings.Fields("1 2 3 4 5 6 7 8 9")
	for _, c := range []struct {
		ids  int
		wide bool
		want string
	}{{8, false, "IP=@1+2+3+4+5+6+7+8"}, {9, false, "IP=@1+2+3+4+(5 more)"}, {9, true, "IP=@1+2+3+4+5+6+7+8+9"}} {
		ids := map[string][]string{"IP": slices.Clone(all[:c.ids])}
		if got := ClaimedBriefly(&Page{Wide: c.wide}, map[string]int64{"IP": int64(c.ids)}, ids); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
		if !slices.Equal(ids["IP"], all[:c.ids]) {
			t.Errorf("%+v: got the claim's ids changed to %v", c, ids)
		}
	}
}
