// Package holdrule has the constants about holds on which clients, nodes and commands must agree.
package holdrule
