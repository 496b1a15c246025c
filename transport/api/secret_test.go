package api

import (
	"strings"
	"testing"

	"github.com/treenode/treenode/internal/usertoken"
)

func TestTokenIsNoName(t *testing.T) {
	l, token := newStoredLab(t), usertoken.New()
	for _, c := range []struct{ route, body string }{
		{"POST /v1/txn", txnOf(`{"create_provider": {"name": "NAME-1"}}`)},
		{"POST /v1/txn", txnOf(`{"rename_provider": {"provider": "box_gpu1", "name": "NAME-2"}}`)},
		{"POST /v1/populate", `{"providers": [{"name": "NAME-3"}]}`},
		{"POST /v1/claims", `{"find": {"name": "NAME", "question": {"groups": [{"resources": {"VCPU": 1}}]}}}`},
	} {
		got := l.want(400, "olga", c.route, strings.Replace(c.body, "NAME", token, 1))
		if strings.Contains(got, token) || !strings.Contains(got, "a token was given") {
			t.Errorf("%s %s: got %s, want a refusal of the token that does not quote it", c.route, c.body, got)
		}
		l.want(200, "olga", c.route, strings.Replace(c.body, "NAME", "tn_nashville_gpu_training_node_of_the_lab", 1))
	}
}

func TestErrorNamesProviderThatLooksLikeKey(t *testing.T) {
	const digest = "MDEyMzQ1Njc4OWFiY2RlZmdoaWprbG1ub3BxcnN0dXY="
	l, token := newStoredLab(t), usertoken.New()
	for name, want := range map[string]string{digest: digest, token: "[secret]"} {
		got := l.txn(404, "olga", `{"rename_provider": {"provider": "`+name+`", "name": "new"}}`)
		if !strings.Contains(got, `"provider":"`+want+`"`) || strings.Contains(got, token) {
			t.Errorf("got %s, want the provider %s", got, want)
		}
	}
}
