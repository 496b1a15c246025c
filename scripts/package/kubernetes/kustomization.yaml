apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - treenode.yaml
# Pods found a new cluster only if all of them are empty.
replacements:
  - source: { kind: StatefulSet, name: treenode, fieldPath: spec.replicas }
    targets:
      - select: { kind: StatefulSet, name: treenode }
        fieldPaths:
          - spec.template.spec.containers.[name=treenode].env.[name=TREENODE_BOOTSTRAP_EXPECT].value
