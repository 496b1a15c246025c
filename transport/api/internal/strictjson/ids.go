package strictjson

import (
	"reflect"
	"strings"

	"github.com/treenode/treenode/internal/idset"
	"github.com/treenode/treenode/transport/wire"
)

// idsField is the name of the fields that hold ids as strings. As in a farm file, an id may also be a number there, and
// the ranges of an inventory may be a list.
const idsField = "ids"

// ids reads a value of an idsField, which begins with token and is no string, into the string v.
func (d *decoder) ids(token token, v reflect.Value) *wire.Error {
	if token.kind == '0' {
		v.SetString(strings.Clone(token.text))
		return nil
	}
	if token.kind != '[' || d.path[len(d.path)-1].name != idsField {
		return d.errorf("the value must be a string or a number, not %s", describeToken(token))
	}
	var ranges strings.Builder
	for i := 0; d.more(); i++ {
		d.enter(pathElement{index: i})
		entry := d.next()
		if entry.kind != '"' && entry.kind != '0' {
			return d.errorf("the value must be an id, a range or a prefix, as a string or a number")
		}
		if err := idset.CheckEntry(entry.text); err != nil {
			return d.errorf("%v", err)
		}
		if i > 0 {
			ranges.WriteByte(',')
		}
		ranges.WriteString(entry.text)
		d.leave()
	}
	if ranges.Len() == 0 {
		return d.errorf("the list is empty; give ids such as [\"100-2099\", 3000], or omit the field")
	}
	d.next()
	v.SetString(ranges.String())
	return nil
}
