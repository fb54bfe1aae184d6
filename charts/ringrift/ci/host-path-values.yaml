# The voters' logs in a folder of their nodes.
auth: { token: of-the-chart-test }
persistence: { type: hostPath, hostPath: /srv/ringrift }
priorityClass: { existingName: system-cluster-critical }
voters: { zoneFromNode: true }
agents: { enabled: true, updateStrategy: OnDelete }
