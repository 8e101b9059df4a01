/** On the Node of an agent whose own flags differ from the cluster's settings: which, in words for `balsactl status`. */
export const settingOverridesAnnotation = 'balsa.io/setting-overrides';
