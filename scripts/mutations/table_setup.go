package main

// setupMutations are known bugs of init, invite and join.
func setupMutations() []mutation {
	const (
		dir        = "cmd/treenode/internal/setup"
		notCovered = "its clusters are not set up by invitation"
	)
	return []mutation{
		{
			name: "setup-added-node-founds",
			bug:  "a node that is added while the cluster is down gets the founding credentials",
			edits: []edit{{
				file: dir + "/invite_case.go",
				old:  "case f.wasNode && f.mayFound:",
				new:  "case f.isNode && f.mayFound:",
			}},
			whyNoFaults: notCovered,
			test:        target{"./" + dir, "TestClassifyInvitation"},
		},
		{
			name: "setup-agent-gets-certificates",
			bug:  "a machine that is to run only an agent gets a node's certificates",
			edits: []edit{{
				file: dir + "/invite.go",
				old:  "\tif isNode {\n\t\tinv.Node, err",
				new:  "\tif node.Name = r.Name; true {\n\t\tnode.Host = cmp.Or(node.Host, r.Name)\n\t\tinv.Node, err",
			}},
			whyNoFaults: notCovered,
			test:        target{"./" + dir, "TestOldCopyInAnOutage"},
		},
		{
			name: "setup-certificate-not-recorded",
			bug:  "the record lacks a node's certificate, so a replacement does not revoke it",
			edits: []edit{{
				file: dir + "/invite.go",
				old:  "append(slices.DeleteFunc(m.PeerCerts, isExpired), inv.Node.PeerCert)",
				new:  "slices.DeleteFunc(m.PeerCerts, isExpired)",
			}},
			whyNoFaults: notCovered,
			test:        target{"./" + dir, "TestReplacedNodeIsRevokedOnceItsSuccessorHasJoined"},
		},
		{
			name: "setup-reinstall-revives-token",
			bug:  "a cluster that has run is founded again, with tokens that it has replaced",
			edits: []edit{{
				file: dir + "/members.go",
				old:  "if c.hasRun(first.Token, r.Login.Token) {",
				new:  "if false {",
			}},
			whyNoFaults: notCovered,
			test:        target{"./" + dir, "TestClusterThatHasRunIsNotFoundedAgain"},
		},
		{
			name: "setup-old-copy-revives-token",
			bug:  "a copy of the CA directory from before the founding founds a cluster with the tokens of init, however old",
			edits: []edit{{
				file: dir + "/invite.go",
				old:  "len(c.Founding) > 0 && !c.FoundingExpired(),",
				new:  "len(c.Founding) > 0,",
			}},
			whyNoFaults: notCovered,
			test:        target{"./" + dir, "TestLateFoundingGetsNewTokens"},
		},
		{
			name: "setup-emptied-node-founds",
			bug:  "a node that has lost its data founds a cluster with its first invitation",
			edits: []edit{{
				file: dir + "/check_cluster.go",
				old:  "case inv.Founds() && old != nil && !old.Founds():",
				new:  "case false:",
			}},
			whyNoFaults: notCovered,
			test:        target{"./" + dir, "TestForgetFoundingKeepsOtherOptions"},
		},
		{
			name: "setup-restore-revives-token",
			bug:  "a restore stores the CA directory's token although the archive lacks it",
			edits: []edit{{
				file: dir + "/invite_restore.go",
				old:  "\ttoken = usertoken.New()\n",
				new:  "\tif token == \"\" {\n\t\ttoken = usertoken.New()\n\t}\n",
			}},
			whyNoFaults: notCovered,
			test:        target{"./" + dir, "TestRestoreAdmitsAnAdministratorAndRevivesNoToken"},
		},
		{
			name: "setup-restore-beside-cluster",
			bug:  "an archive is restored while the old cluster responds",
			edits: []edit{{
				file: dir + "/invite_restore.go",
				old:  "\tcase d.facts.answered:",
				new:  "\tcase false:",
			}},
			whyNoFaults: notCovered,
			test:        target{"./" + dir, "TestRestoreRejectsWrongRequests"},
		},
		{
			name: "setup-used-data-adopted",
			bug:  "join takes the data of another cluster's node for a fresh restore",
			edits: []edit{{
				file: dir + "/install_restore.go",
				old:  " && !hasOthers",
				new:  " && (!hasOthers || true)",
			}},
			whyNoFaults: notCovered,
			test:        target{"./" + dir, "TestJoinAcceptsRestoredDataUntilANodeHasRunOnIt"},
		},
		{
			name: "setup-advice-from-record",
			bug:  "invite's advice omits the machines that another copy of the CA directory has invited",
			edits: []edit{{
				file: dir + "/joined.go",
				old:  "\tif c.confirmed {",
				new:  "\tif false {",
			}},
			whyNoFaults: notCovered,
			test:        target{"./" + dir, "TestJoinedMachinesComeFromTheCluster"},
		},
		{
			name: "setup-init-corrects-running-cluster",
			bug:  "init changes the founders of a cluster that may only be switched off",
			edits: []edit{{
				file: dir + "/correct.go",
				old:  "case allInvited && !found.waiting:",
				new:  "case allInvited && found.waiting:",
			}},
			whyNoFaults: notCovered,
			test:        target{"./" + dir, "TestStageWhileNoNodeResponds"},
		},
	}
}
