package fsm

import (
	"encoding/binary"
	"fmt"

	"github.com/treenode/treenode/fsm/tree"
)

// This file has the records of version snapshotPeople.

// hasPeople reports whether the view has any record of version snapshotPeople.
func (v *View) hasPeople() bool {
	return v.Tree.NumDetails()+v.Tree.NumUserLimits()+v.Tree.NumUsers()+v.Tree.NumRevokedTokens() > 0
}

// people writes the tree's records of version snapshotPeople, in the order of their kinds.
func (w *recordWriter) people(t *tree.State) {
	putAll(w, recordDetails, t.DetailsRecords(), (*codec).detailsRecord)
	putAll(w, recordUserLimit, t.UserLimitRecords(), (*codec).userLimit)
	putAll(w, recordUser, t.Users(), (*codec).user)
	putAll(w, recordRevokedToken, t.RevokedTokens(), (*codec).revokedToken)
}

// addPeople adds one record of version snapshotPeople to the builder.
func (r *recordReader) addPeople(b *tree.Builder) error {
	switch r.kind {
	case recordDetails:
		var d tree.DetailsRecord
		if err := decode(r, r.kind, &d, (*codec).detailsRecord); err != nil {
			return err
		}
		b.AddDetails(d)
		return r.checkOrder(d.Consumer[:])
	case recordUserLimit:
		var l tree.UserLimitRecord
		if err := decode(r, r.kind, &l, (*codec).userLimit); err != nil {
			return err
		}
		b.AddUserLimit(l)
		return r.checkOrder(append(binary.BigEndian.AppendUint32(nil, l.Class), l.User...))
	case recordUser:
		var u tree.User
		if err := decode(r, r.kind, &u, (*codec).user); err != nil {
			return err
		}
		b.AddUser(u)
		return r.checkOrder([]byte(u.Name))
	case recordRevokedToken:
		var t tree.RevokedToken
		if err := decode(r, r.kind, &t, (*codec).revokedToken); err != nil {
			return err
		}
		b.AddRevokedToken(t)
		return r.checkOrder(t.Hash[:])
	}
	return fmt.Errorf("unknown record kind %d", r.kind)
}

func (c *codec) details(d *tree.Details) {
	c.string(&d.Login)
	c.string(&d.Host)
	c.uint32(&d.PID)
	c.string(&d.Command)
}

func (c *codec) detailsRecord(r *tree.DetailsRecord) {
	c.uuid(&r.Consumer)
	c.details(&r.Details)
}

func (c *codec) userLimit(r *tree.UserLimitRecord) {
	c.uint32(&r.Class)
	c.string(&r.User)
	c.int64(&r.Amount)
}
