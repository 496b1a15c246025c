package cloud

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/treenode/treenode/scripts/stage"
)

// The manual page, and the text around its haproxy example.
const (
	handbook     = "docs/operating/load-balancer.md"
	exampleBegin = "TLS in front, plain HTTP behind:\n\n```\n"
	exampleEnd   = "```\n"
)

// startProxy starts haproxy with the manual's example, substituting this run's addresses and
// certificate.
func (p *controlPlane) startProxy(ctx context.Context, nodes *stage.Cluster) error {
	text, err := os.ReadFile(handbook)
	if err != nil {
		return err
	}
	_, example, begins := strings.Cut(string(text), exampleBegin)
	example, _, ends := strings.Cut(example, exampleEnd)
	if !begins || !ends {
		return fmt.Errorf("%s has no example of haproxy", handbook)
	}
	certificate := p.path("certs/proxy/api.pem")
	changes := [][2]string{{"bind :8780", "bind " + p.At("placement")}, {"/etc/haproxy/cloud.pem", certificate}}
	for i := range nodes.Len() {
		changes = append(changes, [2]string{fmt.Sprintf("10.0.0.%d:8778", i+1), strings.TrimPrefix(nodes.Endpoint(i), "http://")})
	}
	for _, change := range changes {
		if strings.Count(example, change[0]) != 1 {
			return fmt.Errorf("the example of haproxy in %s does not have %q once", handbook, change[0])
		}
		example = strings.Replace(example, change[0], change[1], 1)
	}
	if err := errors.Join(p.createProxyCert(ctx, certificate), p.write("haproxy.cfg", example)); err != nil {
		return err
	}
	return p.start("haproxy", nil, filepath.Join(p.Unpacked, "usr/sbin/haproxy"), "-db", "-f", p.path("haproxy.cfg"))
}

// createProxyCert writes the proxy's certificate and key to one file.
func (p *controlPlane) createProxyCert(ctx context.Context, file string) error {
	certs := p.path("certs")
	if err := run(ctx, nil, p.treenode, "cert", "ca", "--dir", certs); err != nil {
		return err
	}
	if err := run(ctx, nil, p.treenode, "cert", "node", "proxy", "--dir", certs, "--host", "127.0.0.1"); err != nil {
		return err
	}
	pair := ""
	for _, part := range []string{"api.crt", "api.key"} {
		text, err := os.ReadFile(filepath.Join(certs, "proxy", part))
		if err != nil {
			return err
		}
		pair += string(text)
	}
	return os.WriteFile(file, []byte(pair), 0o600) //nolint:gosec // a name of this package's own
}
