// Package agentscope lists the resource classes and traits that describe hardware. A host's agent manages
// them, and its credential may change no others.
package agentscope
