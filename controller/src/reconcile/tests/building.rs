//! From an object to its run and its pool.

use super::*;

#[test]
fn a_gauntlet_is_told_in_the_agents_words() {
    let valid = submit_of(&gauntlet()).unwrap();
    assert_eq!((valid.run_id, valid.queue.as_str()), (format!("gauntlet-{UID}"), "research"));
    let RunSpec::Gauntlet(spec) = valid.spec else { panic!("a gauntlet") };
    assert_eq!(spec.candidate.limit, Limit::Nodes(1_000));
    assert_eq!(spec.baselines[0].limit, Limit::Depth(3));
    assert_eq!(spec.baselines[0].argv, ["/bin/engine", "--uci"]);
    assert_eq!(spec.baselines[0].options.get("Hash").unwrap().as_str(), "16");
    assert_eq!((spec.stop.pairs_min, spec.stop.pairs_max), (Some(2), 9));
    assert_eq!((spec.stop.elo0_milli, spec.stop.elo1_milli), (-5_000, 5_000));
    assert_eq!(spec.stop.model, Model::Logistic);
    let asked = Resources {
        cpu: 0.5,
        memory_mib: 64,
        gpus: 2.0,
        disk_free_mib: 9,
        gpu_memory_mib: 100,
        stay_seconds: 60,
    };
    assert_eq!(spec.resources, asked);
}

#[test]
fn defaults_are_those_of_the_agents() {
    let given: Gauntlet = object(
        "
        metadata: {name: g}
        spec:
          candidate: {name: new, command: [own], limit: {nodes: 1}}
          baselines: [{name: old, command: [own], limit: {nodes: 1}}]
        ",
    );
    let RunSpec::Gauntlet(spec) = submit_of(&given).unwrap().spec else { panic!("a gauntlet") };
    assert_eq!(spec.play, ringrift_wire::run::Play::default());
    assert_eq!(spec.stop, ringrift_wire::run::Stop::default());
    assert_eq!(spec.resources, Resources::default());
    let given: Job = object("{metadata: {name: j}, spec: {template: {command: [/bin/true]}}}");
    assert_eq!(submit_of(&given).unwrap().queue, ringrift_wire::run::default_queue());
    let by_agents = serde_json::json!({ "argv": ["/bin/true"] });
    let by_agents: ringrift_wire::run::JobSpec = serde_json::from_value(by_agents).unwrap();
    assert_eq!(submit_of(&given).unwrap().spec, RunSpec::Job(by_agents));
}

#[test]
fn what_the_agents_could_not_take_is_refused_by_the_fields_name() {
    let mut given = gauntlet();
    given.spec.0.baselines[0].limit.nodes = Some(5);
    let refused = submit_of(&given).unwrap_err().to_string();
    assert!(refused.starts_with("spec.baselines[0].limit: must have exactly one of"), "{refused}");
    let mut given = gauntlet();
    given.spec.0.test.false_promotion = "-1%".to_owned();
    let refused = submit_of(&given).unwrap_err().to_string();
    assert!(refused.starts_with("spec.test.falsePromotion: is \"-1%\""), "{refused}");
    let mut given = gauntlet();
    given.spec.0.control.resources.gpu = Some(Amount::Whole(-1));
    let refused = submit_of(&given).unwrap_err().to_string();
    assert!(refused.starts_with("spec.resources.gpu: is -1"), "{refused}");
}

#[test]
fn each_kind_says_what_its_items_reserve() {
    let asked = Resources { memory_mib: 32, gpus: 0.25, ..Resources::default() };
    let given: Job = object(
        "
        metadata: {name: j}
        spec: {template: {command: [/bin/true]}, resources: {memory: 32Mi, gpu: 250m}}
        ",
    );
    let RunSpec::Job(spec) = submit_of(&given).unwrap().spec else { panic!("a job") };
    assert_eq!(spec.resources, asked);
    let given: Tournament = object(
        "
        metadata: {name: t}
        spec:
          contestants: [{name: a, command: [own], limit: {nodes: 1}}, {name: b, command: [own], limit: {nodes: 1}}]
          resources: {memory: 32Mi, gpu: 250m}
        ",
    );
    let RunSpec::Tournament(spec) = submit_of(&given).unwrap().spec else { panic!("a tournament") };
    assert_eq!(spec.resources, asked);
}

#[test]
fn the_examples_are_what_the_definitions_accept() {
    fn check<K>(text: &str, finds: impl Fn(&RunSpec) -> bool)
    where
        K: Kind + kube::CustomResourceExt + serde::Serialize,
    {
        let example: K = object(text);
        kube::core::cel::validate_cel(&example).expect("the rules hold");
        assert!(finds(&submit_of(&example).expect("a run").spec));
    }
    check::<Gauntlet>(
        include_str!("../../../../examples/gauntlet.yaml"),
        |spec| matches!(spec, RunSpec::Gauntlet(spec) if spec.baselines.len() == 2),
    );
    check::<Job>(
        include_str!("../../../../examples/job.yaml"),
        |spec| matches!(spec, RunSpec::Job(spec) if spec.completions == 20),
    );
    check::<Tournament>(
        include_str!("../../../../examples/tournament.yaml"),
        |spec| matches!(spec, RunSpec::Tournament(spec) if spec.contestants.len() == 3),
    );
}

#[test]
fn objects_of_one_shape_share_a_pool_and_their_secrets_go_to_its_pods() {
    let built = |spec: &str, flags: &str| {
        let job: Job = object(&format!("{{metadata: {{name: j, namespace: lab}}, spec: {spec}}}"));
        build::build(job, Referenced::default(), &settings(flags)).unwrap()
    };
    let rich = "{template: {image: 'ghcr.io/lab/self-play:2', command: [play], env: [{name: KEY, valueFrom: {secretKeyRef: {name: s3, key: k}}}]},
                 resources: {cpu: 2, memory: 1Gi, gpu: 250m}, placement: {nodeLabels: {zone: a}}}";
    let build::Built { submit, pool, .. } = built(rich, "");
    let pool = pool.unwrap();
    let RunSpec::Job(job) = submit.spec else { panic!("a job") };
    assert!(
        submit.pool.as_ref().unwrap().starts_with("lab:selfplay-")
            && job.env.is_empty()
            && job.labels.is_empty()
    );
    assert_eq!(
        (pool.spec.slots_per_runner, pool.spec.env.len(), pool.spec.node_selector.len()),
        (4, 1, 1)
    );
    assert_eq!(
        serde_json::json!(pool.spec.resources),
        serde_json::json!({ "cpu": "8000m", "memory": "4224Mi", "nvidia.com/gpu": "1" })
    );
    assert_eq!(built(&rich.replace("[play]", "[train]"), "").submit.pool, submit.pool);
    assert_ne!(built(&rich.replace("1Gi", "2Gi"), "").submit.pool, submit.pool);
    let limits = |flags| {
        serde_json::json!(
            built(&rich.replace("cpu: 2", "cpu: 2, disk: 1Gi"), flags).pool.unwrap().spec.limits
        )
    };
    assert_eq!(limits(""), serde_json::json!({}));
    assert_eq!(
        limits("--runners-limited"),
        serde_json::json!({ "cpu": "8000m", "ephemeral-storage": "6144Mi" })
    );

    let plain = "{template: {command: [x]}}";
    assert_eq!(built(plain, "").submit.pool, None, "the agents run it");
    assert_eq!(built(plain, "--default-image ours").pool.unwrap().spec.image, "ours");
    let named = built("{template: {command: [x]}, runnerPoolName: gpu}", "--default-image ours");
    assert_eq!((named.submit.pool.as_deref(), named.pool), (Some("lab:gpu"), None));
}

#[test]
fn contestants_take_what_they_lack_from_their_engines() {
    let given: Tournament = object(
        "{metadata: {name: t}, spec: {contestants: [{name: a, engineName: one, options: {Hash: '1'}, limit: {nodes: 1}},
                                                    {name: b, engineName: two, limit: {nodes: 1}}]}}",
    );
    let built = |images: [&str; 2]| {
        let engine = |image| {
            serde_json::from_value(serde_json::json!({ "image": image, "command": ["fish"], "options": { "Hash": "9", "Threads": "2" } })).unwrap()
        };
        let engines =
            [("one".to_owned(), engine(images[0])), ("two".to_owned(), engine(images[1]))].into();
        build::build(given.clone(), Referenced { engines, ..Referenced::default() }, &settings(""))
    };
    let build::Built { submit, pool, .. } = built(["sea", "sea"]).unwrap();
    let RunSpec::Tournament(spec) = submit.spec else { panic!("a tournament") };
    let first = &spec.contestants[0];
    assert_eq!(
        (
            &*first.argv[0],
            first.options.get("Hash").unwrap().as_str(),
            first.options.get("Threads").unwrap().as_str()
        ),
        ("fish", "1", "2")
    );
    assert_eq!(pool.unwrap().spec.image, "sea");
    assert_eq!(built(["sea", "lake"]).unwrap_err().field, "spec.image");
}

#[test]
fn a_trainer_with_resources_or_secrets_gets_pods_of_its_own() {
    let example: ringrift_crds::Training =
        object(include_str!("../../../../examples/hexzero/kubernetes.yaml"));
    kube::core::cel::validate_cel(&example).expect("the rules hold");
    let built = |change: fn(&mut ringrift_spec::training::manifest::Trainer)| {
        let mut training = example.clone();
        change(&mut training.spec.0.train);
        build::build(training, Referenced::default(), &settings("")).unwrap()
    };
    let own = built(|_| {});
    assert!(
        own.train_pool.is_some()
            && own.submit.train_pool.is_some()
            && own.submit.train_pool != own.submit.pool
    );
    let RunSpec::Training(spec) = own.submit.spec else { panic!("a Training") };
    assert_eq!((spec.train.resources.memory_mib, spec.play.resources.memory_mib), (512, 256));
    assert_eq!(
        (spec.gate.as_ref().unwrap().stop.elo1_milli, spec.window.positions_max),
        (60_000, 200_000)
    );
    assert_eq!(built(|trainer| trainer.resources = None).submit.train_pool, None);
    let named = built(|trainer| trainer.runner_pool_name = Some("gpu".to_owned()));
    assert!(named.train_pool.is_none() && named.submit.train_pool.unwrap().ends_with(":gpu"));
    let secret = built(|trainer| {
        trainer.resources = None;
        trainer.program.env = vec![serde_json::from_value(serde_json::json!({ "name": "KEY", "valueFrom": { "secretKeyRef": { "name": "s", "key": "k" } } })).unwrap()];
    });
    assert_eq!([secret.pool, secret.train_pool].map(|pool| pool.unwrap().spec.env.len()), [0, 1]);
}

#[test]
fn prepare_takes_no_pod_with_a_gpu() {
    let built = |gpu: Option<u32>, prepare: serde_json::Value| {
        let mut training: ringrift_crds::Training =
            object(include_str!("../../../../examples/hexzero/kubernetes.yaml"));
        let resources = serde_json::json!({ "cpu": 2, "gpu": gpu });
        training.spec.0.control.resources = serde_json::from_value(resources).unwrap();
        training.spec.0.prepare = Some(serde_json::from_value(prepare).unwrap());
        kube::core::cel::validate_cel(&training).expect("the rules hold");
        build::build(training, Referenced::default(), &settings("")).unwrap()
    };
    let plain = serde_json::json!({ "command": ["shuffle"] });
    assert_eq!(built(None, plain.clone()).submit.prepare_pool, None);

    let own = built(Some(1), plain);
    assert!(own.prepare_pool.is_some() && own.submit.prepare_pool != own.submit.pool);
    let RunSpec::Training(spec) = own.submit.spec else { panic!("a Training") };
    let resources = [spec.play.resources, spec.prepare.unwrap().resources];
    assert_eq!(resources.map(|asked| (asked.cpu, asked.gpus)), [(2.0, 1.0), (2.0, 0.0)]);

    let named =
        built(Some(1), serde_json::json!({ "command": ["shuffle"], "runnerPoolName": "cpu" }));
    assert!(named.prepare_pool.is_none() && named.submit.prepare_pool.unwrap().ends_with(":cpu"));
}
