//! The whole path on a real three-node Kubernetes. Needs root: the cluster's nodes are network namespaces.
//!
//! `make test-full` runs all of them: `make e2e` those of pools, `make e2e-long` those of day two, `make e2e-training` a Training, and `make e2e-platform`
//! those with the tools of a platform team.
#![expect(clippy::disallowed_methods, reason = "a test of a running product waits by the clock")]

mod day_two;
mod faults;
mod first_day;
mod git;
mod gitops;
mod gpus;
mod lab;
mod pods;
mod policies;
mod self_service;
mod speed;
mod tenants;
mod training;

use std::time::Duration;

use lab::Lab;

#[test]
fn from_apply_to_verdict_through_an_outage_to_uninstall() {
    Lab::run(None, |lab| {
        first_day::install(lab)?;
        first_day::a_namespace_admin_applies_every_example(lab)?;
        first_day::the_commands_of_the_page_for_users_do_what_is_shown(lab)?;
        first_day::a_wrong_image_is_named_on_the_job(lab)?;
        faults::work_goes_on_without_the_api_server(lab, Duration::from_secs(20))?;
        first_day::uninstall(lab)
    })
    .unwrap();
}

#[test]
fn the_readme_installs_with_one_command() {
    Lab::run(None, |lab| {
        first_day::the_readme_and_the_notes_run_as_written(lab)?;
        first_day::the_doctor_checks_the_installation_and_a_runner(lab)?;
        first_day::a_directory_runs_in_a_stock_image(lab)
    })
    .unwrap();
}

/// These need the static programs.
mod beyond_ci {
    use super::*;

    #[test]
    fn pools_start_from_a_pushed_image() {
        Lab::run(None, first_day::the_readme_pushes_an_image_and_runs_it).unwrap();
    }

    #[test]
    fn pools_are_fast_and_lose_nothing() {
        Lab::run(None, |lab| {
            first_day::install(lab)?;
            first_day::a_namespace_admin_applies_every_example(lab)?;
            first_day::a_wrong_image_is_named_on_the_job(lab)?;
            tenants::the_rules_of_a_namespace_hold_and_are_named(lab)?;
            tenants::the_token_of_a_runner_opens_nothing_else(lab)?;
            speed::a_pool_grows_to_six_and_shrinks_to_zero(lab)?;
            speed::a_warm_pool_beside_batch_jobs(lab)?;
            faults::a_killed_runner_costs_no_attempt(lab)?;
            faults::a_task_that_fills_its_pod_fails(lab)?;
            faults::a_drain_costs_no_attempt(lab)?;
            tenants::a_deleted_namespace_goes(lab)?;
            first_day::uninstall(lab)
        })
        .unwrap();
    }

    #[test]
    fn pools_get_gpus_and_name_their_trouble_on_every_job() {
        Lab::run(None, |lab| {
            day_two::voters_keep_their_log_on_claims(lab)?;
            gpus::tasks_share_the_cards_of_a_device_plugin(lab)?;
            gpus::the_image_of_ringrift_finds_its_card(lab)?;
            gpus::a_preemption_costs_no_attempt(lab)?;
            gpus::a_task_gets_the_card_of_a_claim(lab)?;
            speed::a_thousand_jobs_name_the_trouble_of_their_pool(lab)
        })
        .unwrap();
    }

    #[test]
    fn pools_run_what_a_pod_would_run() {
        Lab::run(None, |lab| {
            first_day::install(lab)?;
            pods::a_new_job_gets_the_new_image_and_secret(lab)?;
            pods::a_job_gets_the_values_that_all_containers_of_a_new_pod_would(lab)?;
            pods::a_killed_task_leaves_no_shared_memory(lab)?;
            pods::a_failed_init_container_is_named_with_its_last_lines(lab)?;
            pods::a_warm_pod_stays_until_its_secret_changes(lab)?;
            pods::lines_reach_the_log_while_a_task_runs(lab)?;
            pods::the_status_follows_an_edit_and_mistakes_are_named(lab)?;
            pods::pods_take_the_settings_of_the_platform(lab)
        })
        .unwrap();
    }

    #[test]
    fn pools_run_objects_from_git() {
        Lab::run(Some("kubectl"), |lab| {
            first_day::install(lab)?;
            git::resolved_manifests_have_no_diff_and_keep_their_uploads(lab)?;
            git::the_plugin_suspends_the_object(lab)?;
            git::the_cron_job_of_the_guide_runs_a_gauntlet_each_time(lab)
        })
        .unwrap();
    }

    #[test]
    fn pools_have_tenants_that_serve_themselves() {
        Lab::run(None, |lab| {
            day_two::voters_keep_their_log_on_claims(lab)?;
            self_service::turn_on(lab)?;
            self_service::each_role_has_its_own_namespace(lab)?;
            self_service::an_editor_mends_a_python_training(lab)?;
            day_two::the_claims_of_voters_grow(lab)?;
            self_service::commands_outlive_the_voters(lab)?;
            day_two::a_namespace_goes_after_the_uninstall(lab)
        })
        .unwrap();
    }

    #[test]
    fn training_has_the_same_champion_through_an_outage_and_a_drain() {
        Lab::run(Some("hexzero"), |lab| {
            first_day::install(lab)?;
            training::an_outage_and_a_drain_change_no_model(lab)
        })
        .unwrap();
    }

    #[test]
    fn training_with_pytorch_needs_no_pod_settings() {
        Lab::run(Some("pytorch"), |lab| {
            first_day::install(lab)?;
            training::pytorch_trains_in_an_automatic_pool(lab)
        })
        .unwrap();
    }

    #[test]
    fn training_from_a_python_file_is_changed_by_apply() {
        Lab::run(Some("pytorch"), |lab| {
            first_day::install(lab)?;
            training::the_openspiel_example_runs_and_is_changed(lab)
        })
        .unwrap();
    }

    #[test]
    fn training_streams_and_takes_turns_in_one_pod() {
        Lab::run(Some("pytorch"), |lab| {
            first_day::install(lab)?;
            training::a_stream_is_paused_for_the_trainer_of_its_pod(lab)
        })
        .unwrap();
    }

    #[test]
    fn platform_has_argo_cd() {
        Lab::run(None, gitops::argo_cd_installs_once_and_shows_the_health_of_objects).unwrap();
    }

    #[test]
    fn platform_has_flux() {
        Lab::run(None, gitops::flux_installs_upgrades_and_waits_for_a_verdict).unwrap();
    }

    #[test]
    fn platform_has_policies() {
        Lab::run(None, |lab| {
            lab.add(&["policies"])?;
            first_day::install(lab)?;
            policies::network_policies_hold_for_tasks(lab)?;
            policies::an_image_policy_holds_and_is_named(lab)?;
            policies::a_deployment_of_a_pool_may_not_have_unchecked_bytes(lab)?;
            policies::limited_pods_fit_a_quota_of_limits(lab)
        })
        .unwrap();
    }

    #[test]
    fn day_two_has_an_upgrade_and_its_way_back() {
        Lab::run(Some(day_two::LAST_RELEASE), day_two::an_upgrade_and_back_under_load_with_helm_3)
            .unwrap();
    }

    #[test]
    fn day_two_has_a_tenant_whose_data_follows_its_namespace() {
        Lab::run(Some(day_two::LAST_RELEASE), day_two::a_tenant_keeps_its_data_through_an_upgrade)
            .unwrap();
    }

    #[test]
    fn day_two_has_an_upgrade_that_skips_a_release() {
        Lab::run(Some(day_two::FORMAT_9), day_two::an_upgrade_from_format_9).unwrap();
    }

    #[test]
    fn day_two_has_a_new_secret_kueue_and_a_long_outage() {
        Lab::run(Some("kueue"), |lab| {
            first_day::install(lab)?;
            day_two::a_new_secret_locks_nobody_out(lab)?;
            faults::a_pod_that_does_not_end_does_not_stop_its_pool(lab)?;
            faults::an_evicted_runner_is_named_on_the_job(lab)?;
            day_two::kueue_admits_pods_and_its_reason_is_on_the_job(lab)?;
            faults::work_goes_on_without_the_api_server(lab, Duration::from_secs(300))
        })
        .unwrap();
    }
}
