// The AWS Load Balancer Controller serves a Service without a class only if an annotation asks for it.
import type { Service } from '../apimachinery/types/core-v1.ts';

const typeAnnotation = 'service.beta.kubernetes.io/aws-load-balancer-type';

export const awsControllerName = 'the AWS Load Balancer Controller';

export const asksForAwsController = ({ metadata, spec }: Service): boolean =>
  spec.loadBalancerClass === undefined && ['external', 'nlb-ip'].includes(metadata.annotations?.[typeAnnotation] ?? '');

/** Without that controller's CRDs, Balsa serves the Service: manifests that were written for EKS work elsewhere. */
export const isForAwsController = (service: Service, customGroups: readonly string[]): boolean =>
  asksForAwsController(service) && customGroups.includes('elbv2.k8s.aws');
