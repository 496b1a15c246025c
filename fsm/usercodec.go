package fsm

import (
	"errors"

	"github.com/treenode/treenode/fsm/tree"
)

func (c *codec) addUser(o *tree.AddUser) {
	c.string(&o.Name)
	c.string(&o.Project)
	list(c, &o.Roles, (*codec).string)
	c.string(&o.Token)
	c.fixed(o.Hash[:])
}

func (c *codec) foundUsers(o *tree.FoundUsers) { list(c, &o.Users, (*codec).addUser) }

func (c *codec) updateUser(o *tree.UpdateUser) {
	c.string(&o.Name)
	c.string(&o.Project)
	list(c, &o.Roles, (*codec).string)
}

func (c *codec) setUserToken(o *tree.SetUserToken) {
	c.string(&o.User)
	c.string(&o.Token)
	c.fixed(o.Hash[:])
}

func (c *codec) addUserToken(o *tree.AddUserToken) { c.setUserToken((*tree.SetUserToken)(o)) }

func (c *codec) setOperator(o *tree.SetOperator) {
	c.string(&o.User)
	c.bool(&o.Operator)
}

func (c *codec) adoptClaims(o *tree.AdoptClaims) {
	c.string(&o.User)
	list(c, &o.Consumers, (*codec).uuid)
}

func (c *codec) removeUser(o *tree.RemoveUser) {
	c.string(&o.Name)
	c.bool(&o.Release)
}

// user is a user's record in a snapshot.
func (c *codec) user(u *tree.User) {
	c.string(&u.Name)
	c.string(&u.Project)
	list(c, &u.Roles, (*codec).string)
	c.time(&u.Created)
	list(c, &u.Tokens, func(c *codec, t *tree.UserToken) {
		c.string(&t.Name)
		c.fixed(t.Hash[:])
		c.time(&t.Issued)
	})
	// The field is written only if it is set, which takes LevelJobs. So earlier records and digests are unchanged.
	if u.Operator || (c.decoding && len(c.buf) > 0) {
		c.bool(&u.Operator)
		if c.err == nil && !u.Operator {
			c.fail(errors.New("a user's record ends with an unset field"))
		}
	}
}

func (c *codec) revokedToken(r *tree.RevokedToken) {
	c.fixed(r.Hash[:])
	c.string(&r.User)
	c.string(&r.Project)
	list(c, &r.Roles, (*codec).string)
	c.time(&r.At)
}
