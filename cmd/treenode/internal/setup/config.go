package setup

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/treenode/treenode/internal/founding"
)

// Layout is where an installation keeps its files.
type Layout struct {
	NodeConfig, AgentConfig, Data, Audit, Run string
}

// systemLayout has the paths that the systemd units use.
var systemLayout = Layout{
	NodeConfig: "/etc/treenode", AgentConfig: "/etc/treenode-agent",
	Data: "/var/lib/treenode", Audit: "/var/log/treenode/audit", Run: "/run/treenode",
}

func layoutBelow(dir string) Layout {
	in := func(name string) string { return filepath.Join(dir, name) }
	return Layout{NodeConfig: in("node"), AgentConfig: in("agent"), Data: in("data"), Audit: in("audit"), Run: in("run")}
}

func (l Layout) nodeOptions() string         { return filepath.Join(l.NodeConfig, "treenode.yaml") }
func (l Layout) nodeFile(name string) string { return filepath.Join(l.NodeConfig, "certs", name) }
func (l Layout) agentOptions() string        { return filepath.Join(l.AgentConfig, "environment") }
func (l Layout) agentFile(name string) string {
	return filepath.Join(l.AgentConfig, name)
}

// invitation returns the path of the saved invitation, from which a later join learns which cluster
// and host this machine belongs to.
func (l Layout) invitation() string { return l.agentFile("invitation") }

// setting is a key and its encoded value. With an empty value, it only reserves the key.
type setting struct{ key, value string }

// nodeConfig returns the node's secrets by path, and its options.
func (l Layout) nodeConfig(inv *Invitation) ([]file, []setting) {
	self, secrets := inv.Self(), inv.Node
	var files []file
	put := func(name, content string) string {
		if content == "" {
			return ""
		}
		files = append(files, file{path: l.nodeFile(name), content: []byte(content)})
		return strconv.Quote(l.nodeFile(name))
	}
	listen := func(port int) string { return strconv.Quote(net.JoinHostPort(self.listenHost(), strconv.Itoa(port))) }
	var peers []string
	for _, n := range inv.Nodes {
		peers = append(peers, strconv.Quote(n.Peer()))
	}
	var expect, credentials, replaces string
	if inv.isFounder() {
		expect, credentials = strconv.Itoa(len(inv.Nodes)), string(founding.Marshal(secrets.Founding))
	}
	if secrets.Replaces != "" {
		replaces = strconv.Quote(secrets.Replaces)
	}
	settings := []setting{
		{"node_id", strconv.Quote(self.Name)},
		{"listen", listen(self.Port)},
		{"peer_listen", listen(self.Port + 1)},
		{"advertise", strconv.Quote(self.Peer())},
		{"join", "[" + strings.Join(peers, ", ") + "]"},
		{"bootstrap_expect", expect},
		{"replace", replaces},
		{"join_token_file", put("join.token", secrets.JoinToken)},
		{"tls_key", put("api.key", secrets.APIKey)},
		{"tls_cert", put("api.crt", secrets.APICert)},
		{"peer_ca", put("peer-ca.crt", secrets.PeerCA)},
		{"peer_key", put("peer.key", secrets.PeerKey)},
		{"peer_cert", put("peer.crt", secrets.PeerCert)},
		{"auth", "tokens"},
		{"auth_founding_file", put("founding.json", credentials)},
	}
	if secrets.PeerCRL != "" {
		settings = append(settings, setting{"peer_crl", put(peerCRLFile, secrets.PeerCRL)})
	}
	return files, settings
}

// agentConfig returns the agent's secrets by path, and its environment.
func (l Layout) agentConfig(inv *Invitation) ([]file, []setting) {
	ca, token := l.agentFile(APICAFile), l.agentFile("token")
	return []file{{path: ca, content: []byte(inv.CA)}, {path: token, content: []byte(inv.AgentToken + "\n")}}, []setting{
		{"TREENODE_ENDPOINTS", strings.Join(Endpoints(inv.Nodes), ",")},
		{"TREENODE_CACERT", ca},
		{"TREENODE_TOKEN_FILE", token},
		{"TREENODE_HOST_NAME", inv.Name},
		// Unlike the machine-id, this survives a reinstallation and differs between clones.
		{"TREENODE_IDENTITY", inv.Name + "-" + checksum([]byte(inv.CA))[:12]},
	}
}

// join owns the lines between these markers, and the operator owns the rest.
const (
	blockBegin = "# BEGIN treenode join: it rewrites these lines. Put your own settings outside them."
	blockEnd   = "# END treenode join"
	// packageDefault is the one active line of the package's configuration.
	packageDefault = "bootstrap_expect: 3"
)

// mergeSettings returns the content of the file at path with settings in join's block. It
// fails if the operator has set one of the keys. separator is ": " or "=".
func mergeSettings(path string, settings []setting, separator string) ([]byte, error) {
	old, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	block := blockBegin + "\n"
	for _, s := range settings {
		if s.value != "" {
			block += s.key + separator + s.value + "\n"
		}
	}
	block += blockEnd + "\n"
	var text strings.Builder
	inBlock, number := false, 0
	for line := range strings.Lines(string(old)) {
		number++
		line = strings.TrimRight(line, "\r\n")
		key, _, _ := strings.Cut(line, separator[:1])
		switch {
		case line == blockBegin:
			text.WriteString(block)
			inBlock, block = true, ""
		case inBlock:
			inBlock = line != blockEnd
		case line == packageDefault:
			text.WriteString("#" + line + "\n")
		case slices.ContainsFunc(settings, func(s setting) bool { return s.key == key }):
			return nil, fmt.Errorf("%s:%d: %s is set by hand, and join sets it too. If this machine is no longer part of that setup, remove the line", path, number, key)
		default:
			text.WriteString(line + "\n")
		}
	}
	if inBlock {
		return nil, fmt.Errorf("%s: the line %q is missing", path, blockEnd)
	}
	return []byte(text.String() + block), nil
}
