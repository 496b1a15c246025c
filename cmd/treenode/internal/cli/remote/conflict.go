package remote

import (
	"context"
	"crypto/tls"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/treenode/treenode/cmd/treenode/internal/cli/cmdutil"
	"github.com/treenode/treenode/internal/input"
	"github.com/treenode/treenode/internal/redact"
	"github.com/treenode/treenode/transport/wire"
)

// This file keeps a leftover variable from directing a change to another cluster than the user has named.

const (
	// endpointVariable sets --endpoint, and so takes precedence over cmdutil.EndpointsVariable.
	endpointVariable = cmdutil.EnvPrefix + "ENDPOINT"
	// identifyTimeout limits a request for a node's cluster ID.
	identifyTimeout = 3 * time.Second
)

// endpointSource returns the variable that has set the endpoints, or "".
func (s *Settings) endpointSource(endpoints []string) string {
	if !s.flags.Changed("endpoint") && s.endpointGiven() {
		return cmdutil.EndpointsVariable
	}
	if s.flags.Changed("endpoint") && strings.Join(s.variableList(endpointVariable), ",") == strings.Join(endpoints, ",") {
		return endpointVariable
	}
	return ""
}

func (s *Settings) variableList(name string) []string {
	return input.List(input.Variable(s.getenv(name)))
}

// checkEndpointVariables returns an error if the target's endpoints come from a variable, and either the other variable or
// --os-cloud names another cluster. The cloud counts only if inCloud is set.
func (s *Settings) checkEndpointVariables(ctx context.Context, t Target, cloud *Cloud, inCloud bool) error {
	source := s.endpointSource(t.Endpoints)
	if plural := s.variableList(cmdutil.EndpointsVariable); source == endpointVariable && len(plural) > 0 && !sharesEndpoint(withoutHTTP(plural), withoutHTTP(t.Endpoints)) {
		return cmdutil.Usagef("%s and %s name different nodes. Nothing was changed. Unset one of them", endpointVariable, cmdutil.EndpointsVariable)
	}
	if source == "" || !inCloud || !cloud.fromFlag {
		return nil
	}
	if _, err := cloud.Login.Token(ctx, cloud.Keystone); err != nil {
		return cmdutil.Usagef("cannot check that %s names the cluster of --os-cloud: %w\nNothing was changed. Unset the variable, or use --endpoint", source, err)
	}
	// During a migration, the catalog lists the old Placement, which has no cluster ID, or no endpoint at all.
	listed, err := cloud.Login.Endpoint(ctx, cloud.Keystone)
	if err != nil {
		return nil //nolint:nilerr // as above
	}
	listed = nativeRoot(listed)
	if sharesEndpoint(withoutHTTP([]string{listed}), withoutHTTP(t.Endpoints)) {
		return nil
	}
	listedID, responds := readClusterID(ctx, cloud.Keystone, listed)
	if !responds {
		listedID, responds = s.clusterID(ctx, t.TLS, listed) // the nodes may have another CA than Keystone
	}
	if !responds {
		return &cmdutil.CodeError{Code: cmdutil.ExitNotApplied, Err: fmt.Errorf("cannot check that %s names the cluster of --os-cloud, because its endpoint %s does not respond. "+
			"Nothing was changed. Try again, or choose the cluster with --endpoint", source, redact.URL(listed))}
	}
	if ownID, _ := s.clusterID(ctx, t.TLS, t.Endpoints...); ownID != "" && listedID != "" && ownID != listedID {
		return cmdutil.Usagef("%s names another cluster than --os-cloud does. Nothing was changed. Unset the variable, or choose the cluster with --endpoint", source)
	}
	return nil
}

func withoutHTTP(endpoints []string) (bare []string) {
	for _, e := range endpoints {
		bare = append(bare, strings.TrimPrefix(e, "http://"))
	}
	return bare
}

// clusterID calls readClusterID for the endpoints until one reports an ID, and returns the last result.
func (s *Settings) clusterID(ctx context.Context, config *tls.Config, endpoints ...string) (id string, responds bool) {
	c := s.adapt(HTTPClient(config))
	defer c.CloseIdleConnections()
	for i := 0; i < len(endpoints) && id == ""; i++ {
		base := endpoints[i]
		if !strings.Contains(base, "://") {
			base = Scheme(config) + "://" + base
		}
		id, responds = readClusterID(ctx, c, base)
	}
	return id, responds
}

// readClusterID returns the ID of the cluster at base, or "" if another service is there. It sends no token.
// A load balancer's report that it has no server does not count as a response.
func readClusterID(ctx context.Context, c *http.Client, base string) (id string, responds bool) {
	ctx, cancel := context.WithTimeout(ctx, identifyTimeout)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, strings.TrimRight(base, "/")+"/readyz", http.NoBody)
	if err != nil {
		return "", false
	}
	resp, err := c.Do(r)
	if err != nil {
		return "", false
	}
	defer resp.Body.Close() //nolint:errcheck // only the header is read
	id = resp.Header.Get(wire.HeaderCluster)
	return id, id != "" || resp.StatusCode < http.StatusInternalServerError
}
